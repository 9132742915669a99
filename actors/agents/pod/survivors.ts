// Kills what is left of a container that its engine has lost. When a shim dies, the engine reports the container as
// exited even if it can't kill it, as on a machine without free process IDs. The old process would then keep its port
// and its files, so that every replacement exits or runs beside it.

import type { PodContext } from './context.ts';

/** The exit codes that engines report for a container whose shim has died. */
const lostExitCodes = [137, 255];

/** Returns a function to call whenever the pod's facts have changed. It calls `kill` once for each such container. */
export function createSurvivorKiller(facts: PodContext, kill: (container: string) => void): () => void {
  let killed: readonly string[] = [];
  return () => {
    const lost = facts.containers
      .filter(({ fact }) => fact.state === 'exited' && lostExitCodes.includes(fact.exitCode))
      .map(({ fact }) => fact.id);
    for (const id of lost) if (!killed.includes(id)) kill(id);
    killed = lost;
  };
}
