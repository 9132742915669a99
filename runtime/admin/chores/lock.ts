// Takes the lock that all chores share, and clears away what its earlier holders have left.

import { addLimits } from '../../../cluster/limits/add.ts';
import {
  cordonOwnerOf,
  keepsMarks,
  mayBeShuttingDown,
  patchingWarning,
  rebootMarkOf,
} from '../../../cluster/objects/records/nodes/chores.ts';
import type { ChoreSpec, ListedChore } from '../../../cluster/objects/records/nodes/chores.ts';
import type { Node } from '../../../cluster/objects/types.ts';
import { choresScope } from '../../../cluster/protocol/project-fence.ts';
import { acquireLock } from '../../client/lock.ts';
import type { Lock } from '../../client/lock.ts';
import { endAttempt } from './records.ts';
import { nodesOf, waitFor, statusOf } from './site.ts';
import type { Obstacle, ChoreContext } from './site.ts';

/** Members go down during a chore, and a renewal must reach another one before the lock expires. */
const renewalTimeoutMs = 5_000;

export interface ChoreLock extends Lock {
  readonly hasWaited: boolean;
}

export async function lockChores(site: ChoreContext, kind: ChoreSpec['kind'], preempts: boolean): Promise<ChoreLock> {
  const stopped = new AbortController();
  let hasWaited = false;
  const lock = await acquireLock(site.api.with({ timeoutMs: renewalTimeoutMs, signal: stopped.signal }), {
    scope: choresScope,
    holder: `shoal ${kind}`,
    preempts,
    lostText:
      'this command has stopped, because its chore was cancelled, timed out, or made way for another command. See `shoal status`.',
    isRenewable: async () => (await statusOf(site)).quorum,
    waitingFor(holder) {
      hasWaited = true;
      site.print(`Waiting for ${holder}, because only one chore runs at a time.`);
    },
  });
  function stopRenewing(): void {
    lock.stopRenewing();
    stopped.abort();
  }
  return { ...lock, hasWaited, stopRenewing };
}

/**
 * Refuses to take one of `nodes` down while another chore's script may be running on another machine, since a script
 * can restart that machine's engine or peer. Only the machine knows, so a command that names it asks there instead.
 */
export async function refuseDuringPatch(
  site: ChoreContext,
  nodes: readonly string[],
  chores: readonly ListedChore[],
): Promise<void> {
  const chore = chores.find((each) => {
    const { patching } = each.spec;
    if (patching === undefined || nodes.includes(patching) || each.isObsolete) return false;
    return keepsMarks(each) || site.clock.wallMs() - each.sinceMs < addLimits.holdMs;
  });
  if (chore === undefined) return;
  const { members, workers = [] } = await statusOf(site);
  const peers = [...members, ...workers];
  if (!peers.some(({ name, liveness }) => nodes.includes(name) && liveness !== 'dead')) return;
  if (!peers.some(({ name }) => name === chore.spec.patching)) return;
  throw new Error(
    `nothing was changed, because an upgrade or --run command of the chore ${chore.metadata.name} may still be running on ${chore.spec.patching}. ` +
      `Finish that chore with \`${chore.spec.command}\`, which waits for it. ` +
      `If you know that it has ended, run \`shoal chore cancel ${chore.metadata.name}\`.`,
  );
}

/** Ends the cordons of interrupted chores, so that they don't hold up the chore `name`. Their records stay. */
export async function displaceOthers(site: ChoreContext, name: string, chores: readonly ListedChore[]): Promise<void> {
  for (const chore of chores.filter((each) => each.metadata.name !== name && keepsMarks(each))) {
    if (!chore.isObsolete) site.print(`Ending any cordons of the unfinished chore ${chore.metadata.name}.`);
    const warning = patchingWarning(chore);
    if (warning !== null) site.print(`warning: ${warning}`);
    await endAttempt(site.api, chore.metadata.name, chore.holder, 'displaced');
  }
}

/** Waits until the leader has lifted those cordons, and until a machine that another chore told to reboot has gone down. */
export async function awaitOthersGone(site: ChoreContext, name: string): Promise<void> {
  function obstacleOn(node: Node): string | null {
    const { chore: rebooter = name } = rebootMarkOf(node);
    if (rebooter !== name && mayBeShuttingDown(node, site.clock.wallMs()))
      return `the chore ${rebooter} has just told ${node.metadata.name} to reboot`;
    const owner = cordonOwnerOf(node) ?? name;
    return owner === name ? null : `${node.metadata.name} is still cordoned by the chore ${owner}`;
  }
  const look: Obstacle = async () => (await nodesOf(site)).map(obstacleOn).find((found) => found !== null) ?? null;
  await waitFor(site, look, addLimits.shutdownMs);
}
