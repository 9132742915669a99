// Marks the runs that the watchdog has killed. To the runtime they look like any other exit with code 137.

import { fencedReason } from '../../../cluster/objects/records/fencing.ts';
import type { ContainerFact } from '../../../cluster/ports.ts';
import { storedStatus } from './context.ts';
import type { PodContext } from './context.ts';

/** The watchdog notes a container before it kills it, so one look at each report of an exit is enough. */
const examined = new WeakSet<ContainerFact>();

/** `fenceCause` says why the watchdog killed a container, or null if it didn't. */
export function markFencedRuns(facts: PodContext, fenceCause: (id: string) => string | null): void {
  for (const run of facts.containers) {
    const { fact } = run;
    if (fact.state !== 'exited' || fact.exitCode === 0 || run.cause !== null || examined.has(fact)) continue;
    const message = reportedMessage(facts, fact) ?? fenceCause(fact.id);
    if (message === null) {
      examined.add(fact);
      continue;
    }
    const fenced = { ...run, cause: fencedReason, fact: { ...fact, message } } as const;
    facts.containers = facts.containers.map((each) => (each === run ? fenced : each));
    // The watchdog kills the sandbox too, and the runtime may report that later. Nothing must restart into it.
    facts.sandboxes = facts.sandboxes.map((each) =>
      each.fact.id === fact.sandbox ? { ...each, fact: { ...each.fact, running: false } } : each,
    );
  }
}

/** An earlier run of the peer knew the cause better, and a reboot erases the watchdog's notes. */
function reportedMessage({ pod }: PodContext, { id, name }: ContainerFact): string | undefined {
  const { state, lastState } = storedStatus(pod, name) ?? {};
  return [state?.terminated, lastState?.terminated].find(
    (end) => end?.reason === fencedReason && end.containerID?.endsWith(`://${id}`),
  )?.message;
}
