// A container's mounts in Docker's terms.

import type Dockerode from 'dockerode';
import type { ContainerMount } from '../../../cluster/ports.ts';

const propagations = { HostToContainer: 'rslave', Bidirectional: 'rshared' } as const;

export function bindMount({ source, target, readOnly, propagation }: ContainerMount): Dockerode.MountSettings {
  const mount: Dockerode.MountSettings = { Type: 'bind', Source: source, Target: target, ReadOnly: readOnly };
  // Docker refuses an explicit `rprivate` for a source that contains its own data directory, such as the host's root.
  return propagation === undefined ? mount : { ...mount, BindOptions: { Propagation: propagations[propagation] } };
}
