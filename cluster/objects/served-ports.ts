// The ports that a running pod declares: those of its containers and its sidecars.

import type { Container, Pod } from './types.ts';

export function servedPorts({ spec }: Pod): NonNullable<Container['ports']> {
  const sidecars = (spec.initContainers ?? []).filter(({ restartPolicy }) => restartPolicy === 'Always');
  return [...spec.containers, ...sidecars].flatMap(({ ports = [] }) => ports);
}

export function namedPort(pod: Pod, name: string, protocol: string): number | null {
  const found = servedPorts(pod).find((port) => port.name === name && (port.protocol ?? 'TCP') === protocol);
  return found?.containerPort ?? null;
}
