// Refuses a container that must not run as root, but would. The messages are the kubelet's.

import type { ContainerSpec } from '../../../cluster/ports.ts';

/** The container can't be made as it is described. */
export class ConfigProblem extends Error {}

/** Enforces `runAsNonRoot`. The image's user, a name or a number, counts only if the spec has none. */
export function verifyNonRoot(spec: ContainerSpec, imageUser: string): void {
  const { user, nonRoot } = spec.security ?? {};
  if (nonRoot !== true) return;
  if (user === 0) throw problem(spec, "container's runAsUser breaks non-root policy");
  if (user !== undefined) return;
  if (/^[+-]?0*$/.test(imageUser)) throw problem(spec, 'container has runAsNonRoot and image will run as root');
  // Larger ids wrap around in some runtimes, and can end up as 0.
  if (!/^\d+$/.test(imageUser) || Number(imageUser) >= 2 ** 31) {
    throw problem(
      spec,
      `container has runAsNonRoot and image has non-numeric user (${imageUser}), cannot verify user is non-root`,
    );
  }
}

const problem = ({ pod, name }: ContainerSpec, what: string): ConfigProblem =>
  new ConfigProblem(`${what} (pod: "${pod.name}_${pod.namespace}(${pod.uid})", container: ${name})`);
