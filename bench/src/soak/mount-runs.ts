/** The runs and bars of mounts. */
import type { SoakRun } from './bars.ts'

export const MOUNT_RUNS: readonly SoakRun[] = [
  {
    name: 'mixed',
    workload: 'mixed',
    args: ['--seconds', '3600', '--kills', '100', '--server-kills', '20'],
    tenth: ['--seconds', '30', '--kills', '3', '--server-kills', '2'],
    bars: [
      { name: 'mixed load: no step fails', metric: 'errors', atMost: 0, unit: 'errors', always: true },
      { name: 'mixed load: closed files are there', metric: 'lost', atMost: 0, unit: 'files', always: true },
      { name: 'mixed load: contents', metric: 'wrongContent', atMost: 0, unit: 'wrong', always: true },
      { name: 'mixed load: fsck', metric: 'problemsOfFsck', atMost: 0, unit: 'problems', always: true },
      {
        name: 'mixed load: flat memory of the daemon',
        metric: 'daemonRssGrowth',
        atMost: 1.1,
        unit: 'times',
      },
      { name: 'mixed load: descriptors', metric: 'daemonDescriptorGrowth', atMost: 1.1, unit: 'times' },
      { name: 'mixed load: inodes known', metric: 'daemonNodeGrowth', atMost: 1.1, unit: 'times' },
      {
        name: 'mixed load: flat memory of the namenode',
        metric: 'namenodeRssGrowth',
        atMost: 1.1,
        unit: 'times',
      },
      { name: 'mixed load: forgotten at last', metric: 'nodesLeft', atMost: 4, unit: 'inodes', always: true },
      { name: 'mixed load: closed at last', metric: 'handlesLeft', atMost: 0, unit: 'files', always: true },
    ],
  },
  {
    name: 'race',
    workload: 'race',
    args: ['--calls', '120000'],
    tenth: ['--calls', '12000'],
    bars: [
      { name: 'two mounts: not linearizable', metric: 'errors', atMost: 0, unit: 'rounds', always: true },
    ],
  },
  {
    name: 'race-directories',
    workload: 'race',
    args: ['--directories', '--calls', '120000'],
    tenth: ['--directories', '--calls', '12000'],
    bars: [
      { name: 'directories: not linearizable', metric: 'errors', atMost: 0, unit: 'rounds', always: true },
    ],
  },
  {
    name: 'upcalls',
    workload: 'upcalls',
    args: [],
    tenth: ['--files', '2500', '--rounds', '1'],
    bars: [
      {
        name: 'daemon CPU: stat at the namenode',
        metric: 'daemonCpuMicros.stat.sync',
        atMost: 40,
        unit: 'us',
      },
      {
        name: 'daemon CPU: stat under a lease',
        metric: 'daemonCpuMicros.stat.leased',
        atMost: 40,
        unit: 'us',
      },
      { name: 'daemon CPU: create', metric: 'daemonCpuMicros.create.leased', atMost: 60, unit: 'us' },
      { name: 'daemon CPU: unlink', metric: 'daemonCpuMicros.unlink.leased', atMost: 50, unit: 'us' },
    ],
  },
]
