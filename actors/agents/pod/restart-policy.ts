// Decides whether an exited container runs again.

import type { Pod } from '../../../cluster/objects/types.ts';
import type { ContainerFact } from '../../../cluster/ports.ts';
import { containersOf, roleOf } from './context.ts';
import type { KnownContainer } from './context.ts';

type Exit = Pick<ContainerFact, 'name' | 'exitCode'>;

interface EndedRun extends Pick<KnownContainer, 'cause'> {
  readonly fact: Exit;
}

/** `killed`: the kubelet stopped it, for example after a failed liveness probe. */
export function mayRestart(pod: Pod, { fact, cause }: EndedRun, killed = false): boolean {
  const failed = fact.exitCode !== 0 || cause !== null || killed;
  const role = roleOf(pod, fact.name);
  if (role === 'ephemeral') return false;
  if (role === 'sidecar' || ruleAction(pod, fact) !== undefined) return true;
  switch (restartPolicyOf(pod, fact.name)) {
    case 'Always':
      return role === 'app' || failed;
    case 'OnFailure':
      return failed;
    default:
      return false;
  }
}

export const restartPolicyOf = (pod: Pod, container: string): string =>
  containersOf(pod).find(({ name }) => name === container)?.restartPolicy ?? pod.spec.restartPolicy ?? 'Always';

/** The action of the first restart rule that matches an exit. */
export function ruleAction(pod: Pod, { name, exitCode }: Exit): string | undefined {
  return containersOf(pod)
    .find((container) => container.name === name)
    ?.restartPolicyRules?.find(
      ({ exitCodes }) => (exitCodes?.values ?? []).includes(exitCode) === (exitCodes?.operator === 'In'),
    )?.action;
}
