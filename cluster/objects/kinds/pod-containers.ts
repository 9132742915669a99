// A pod's containers, by the part they play.

import type { Container, EphemeralContainer, Pod } from '../types.ts';

export const initContainersOf = (pod: Pod): readonly Container[] => pod.spec.initContainers ?? [];

export const ephemeralContainersOf = (pod: Pod): readonly EphemeralContainer[] => pod.spec.ephemeralContainers ?? [];

export const sidecarsOf = (pod: Pod): readonly Container[] =>
  initContainersOf(pod).filter(({ restartPolicy }) => restartPolicy === 'Always');

export const containersOf = (pod: Pod): readonly Container[] => [
  ...initContainersOf(pod),
  ...pod.spec.containers,
  ...ephemeralContainersOf(pod),
];
