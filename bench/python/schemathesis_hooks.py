"""Tells Schemathesis that the body of a tus request is plain bytes."""
import schemathesis

schemathesis.serializer.alias("application/offset+octet-stream", "application/octet-stream")
