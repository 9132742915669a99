// The labels of sandboxes and containers. They hold all that a restarted peer needs to adopt them.

import { label as sharedLabel } from '../shared/labels.ts';

export const label = {
  ...sharedLabel,
  /** The directory with a container's termination message. */
  dir: 'dev.shoal.dir',
  hostname: 'dev.shoal.hostname',
  cgroupParent: 'dev.shoal.cgroup-parent',
  /** The host's ID for root in the pod's user namespace. */
  firstHostId: 'dev.shoal.first-host-id',
  imageId: 'dev.shoal.image-id',
  stopSignal: 'dev.shoal.stop-signal',
  pidsLimit: 'dev.shoal.pids-limit',
  ulimits: 'dev.shoal.ulimits',
  stdin: 'dev.shoal.stdin',
} as const;

export { kubernetesLabels } from '../shared/labels.ts';
