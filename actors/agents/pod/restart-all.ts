// The restart rule `RestartAllContainers`: an exit that matches it ends the runs that began before it, and the pod starts
// again from its first init container, in the same sandbox. The runtime's facts show all this, so a new peer can resume it.

import { containersOf, isEphemeral } from './context.ts';
import type { KnownContainer, PodContext } from './context.ts';
import { ruleAction } from './restart-policy.ts';

const beganAtMs = ({ fact }: KnownContainer): number => fact.startedAtMs || fact.finishedAtMs || Infinity;

export const hasRestartAllRule = ({ pod }: PodContext): boolean =>
  containersOf(pod).some(({ restartPolicyRules: rules }) =>
    rules?.some(({ action }) => action === 'RestartAllContainers'),
  );

/** When a container last asked for it, on the wall clock, or 0. The exits of the runs that it ends ask for nothing. */
export function restartAllAtMs(facts: PodContext): number {
  if (!hasRestartAllRule(facts)) return 0;
  return facts.containers
    .filter(({ fact }) => fact.state === 'exited' && ruleAction(facts.pod, fact) === 'RestartAllContainers')
    .sort((a, b) => a.fact.finishedAtMs - b.fact.finishedAtMs)
    .reduce((atMs, run) => (beganAtMs(run) > atMs ? run.fact.finishedAtMs : atMs), 0);
}

/** The run belongs to the time before the last restart of all containers, so its result doesn't count. */
export function isSuperseded(facts: PodContext, run: KnownContainer): boolean {
  return (
    (beganAtMs(run) <= restartAllAtMs(facts) || facts.superseded?.has(run.fact.id) === true) &&
    !isEphemeral(facts.pod, run.fact.name)
  );
}

/** For an adopted pod: the time of a restart of all containers that an earlier peer has carried out, or 0. */
export function handledRestartAllMs(facts: PodContext): number {
  const atMs = restartAllAtMs(facts);
  const isLeft = facts.containers.some((run) => run.fact.state === 'running' && beganAtMs(run) <= atMs);
  return isLeft ? 0 : atMs;
}
