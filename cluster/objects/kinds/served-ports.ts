// The ports that a running pod declares: those of its containers and its sidecars.

import type { Container, Pod } from '../types.ts';
import { sidecarsOf } from './pod-containers.ts';

export function servedPorts(pod: Pod): NonNullable<Container['ports']> {
  return [...pod.spec.containers, ...sidecarsOf(pod)].flatMap(({ ports = [] }) => ports);
}

export function namedPort(pod: Pod, name: string, protocol: string): number | null {
  const found = servedPorts(pod).find((port) => port.name === name && (port.protocol ?? 'TCP') === protocol);
  return found?.containerPort ?? null;
}
