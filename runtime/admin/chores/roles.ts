// Gives a member the role of a witness or takes it away, and checks that a witness does its job.

import { votersFor } from '../../../cluster/log/voters.ts';
import { isWitnessNode, twoCopiesText, witnessTrustText } from '../../../cluster/objects/records/nodes/witness.ts';
import type { Node } from '../../../cluster/objects/types.ts';
import { isLimitedToTwoCopies, isTooFewForWitness, takesPods } from '../../../cluster/state/nodes/servers.ts';
import { problemOf } from './health.ts';
import type { ClusterStatus } from './health.ts';
import { planRetirement } from './retire.ts';
import type { RetireOptions } from './retire.ts';
import { clause, insist, nodeNamed, nodesOf, obstacleIfNotYet, statusOf, waitFor } from './site.ts';
import type { ChoreContext } from './site.ts';
import type { Step } from './steps.ts';
import { replicatedVolumesOf, lowerForTwoServers } from './volumes.ts';
import { cordonOwnerOf, rebootMarkOf } from '../../../cluster/objects/records/nodes/chores.ts';

export type Role = 'witness' | 'server';
export type RoleOptions = Pick<RetireOptions, 'move' | 'moveClaims' | 'lowerMinCopies' | 'before'>;

/** The whole of `shoal role`. It also finishes a change that was interrupted. */
export async function planRole(
  site: ChoreContext,
  node: string,
  role: Role,
  options: RoleOptions,
): Promise<readonly Step[]> {
  const { members, workers = [] } = await statusOf(site);
  const member = members.find(({ name }) => name === node);
  if (member === undefined)
    throw new Error(`no member is named "${node}"; the members are ${members.map(({ name }) => name).join(', ')}`);
  if (role === 'server') return planServer(site, node, member.witness === true);
  const others = members.filter((each) => each !== member);
  const servers = others.filter(({ witness }) => !witness).map(({ name }) => name);
  const steps: Step[] = [];
  if (member.witness) steps.push({ lines: [], run: () => finishWitness(site, node) });
  else {
    refuseIdleWitness(
      servers,
      others.filter(({ witness }) => witness).map(({ name }) => name),
    );
    steps.push(...(await planWitness(site, node, servers.length + workers.length, options)));
  }
  if (isLimitedToTwoCopies(servers.length + workers.length))
    steps.push(...(await lowerForTwoServers(site, options.lowerMinCopies)));
  return [...steps, { lines: [], run: () => checkWitness(site, node) }];
}

/** Moves the server's pods and data away, and then makes it a witness. */
export async function planWitness(
  site: ChoreContext,
  node: string,
  servers: number,
  options: RoleOptions,
): Promise<readonly Step[]> {
  await refuseLoneServer(site, node);
  const { steps } = await planRetirement(site, [node], {
    ...options,
    becomesWitness: true,
    mayStopPods: async () => false,
    remove: () => setRole(site, node, 'witness'),
  });
  return [...steps, { lines: priceOfWitness(node, servers), run: () => finishWitness(site, node) }];
}

/** A server that is down or cordoned takes no copy, so the data would be left on one machine. */
async function refuseLoneServer(site: ChoreContext, node: string): Promise<void> {
  const others = (await nodesOf(site)).filter((each) => each.metadata.name !== node && !isWitnessNode(each));
  const unable = others.filter((each) => !takesPods(each)).map(({ metadata }) => metadata.name);
  if (unable.length === 0 || others.length - unable.length >= 2) return;
  throw new Error(
    `nothing was changed: two other servers must take the pods and data of ${node}, ` +
      `and ${unable.join(', ')} ${unable.length === 1 ? 'is' : 'are'} down or cordoned`,
  );
}

/** A change to a witness that was interrupted has left the node cordoned, whichever role it has now. */
export async function planServer(site: ChoreContext, node: string, isWitness: boolean): Promise<Step[]> {
  const steps: Step[] = [];
  if (isWitness) {
    const lines = [`make ${node} a server, which takes pods and copies of volumes`];
    steps.push({ lines, run: () => setRole(site, node, 'server') });
  }
  const stored = await site.api.get<Node>(nodeNamed(node));
  // A reboot lifts its own cordon.
  if (stored !== null && mayUncordon(site, stored) && rebootMarkOf(stored).hasCordoned !== true)
    steps.push({ lines: [`uncordon ${node}`], run: () => uncordon(site, node) });
  return steps;
}

/** Without a record, the cordon of an earlier attempt can't be told from the owner's. */
const mayUncordon = ({ choreName }: ChoreContext, node: Node): boolean =>
  node.spec?.unschedulable === true && (choreName === undefined || cordonOwnerOf(node) === choreName);

async function uncordon(site: ChoreContext, name: string): Promise<void> {
  const node = await site.api.get<Node>(nodeNamed(name));
  if (node !== null && mayUncordon(site, node)) await site.api.patch(node, { spec: { unschedulable: null } });
}

function setRole(site: ChoreContext, name: string, role: Role): Promise<void> {
  return insist(site, () =>
    site.api
      .request<{ message: string; isDone: boolean }>('POST', '/shoal/v1/role', { name, role })
      .then(({ message, isDone }) => (isDone ? null : message), obstacleIfNotYet),
  );
}

/** Ends the drain's cordon, which would keep pods away if the node became a server again, and waits for its last copies to go. */
export async function finishWitness(site: ChoreContext, name: string): Promise<void> {
  await uncordon(site, name);
  await insist(site, async () => {
    const volume = (await replicatedVolumesOf(site)).find(
      ({ claim, copies }) => claim !== null && copies.some((copy) => copy.node === name),
    );
    return volume === undefined ? null : `${name} keeps its copy of ${volume.claim} until the servers have theirs`;
  });
}

/**
 * Throws unless a witness would vote. `servers` and `others` are the members that the cluster will have besides it:
 * servers and witnesses.
 */
export function refuseIdleWitness(servers: readonly string[], others: readonly string[]): void {
  if (isTooFewForWitness(servers.length))
    throw new Error(
      'nothing was changed: a witness breaks the tie between two servers, so add a second server first, or name it too',
    );
  if (!hasTie(servers.length))
    throw new Error(
      `nothing was changed: a witness would not vote, because ${servers.length} servers have no tie to break`,
    );
  if (others.length > 0) {
    throw new Error(
      `nothing was changed: only one witness votes, and the cluster has ${others.join(', ')}; ` +
        `first run \`shoal leave ${others[0]}\`, or pass --replace if it is dead`,
    );
  }
}

/** Whether a witness votes beside this many servers while they are all up. */
const hasTie = (servers: number): boolean => votersFor(servers + 1) > servers;

/** For the plan in which the owner decides. */
export const priceOfWitness = (name: string, servers: number): string[] => [
  `warning: ${witnessTrustText(name)}`,
  ...(isLimitedToTwoCopies(servers) ? [`warning: ${twoCopiesText}`] : []),
  `the cluster's objects must fit into the memory of ${name} too`,
];

/** Rejects unless the witness votes wherever there is a tie, and has a connection of its own to every server that votes. */
export async function checkWitness(site: ChoreContext, name: string): Promise<void> {
  // A connection through a relay takes a moment to show.
  let soundSinceMs = Infinity;
  async function look(): Promise<string | null> {
    const found = witnessProblem(await statusOf(site), name);
    const nowMs = site.clock.nowMs();
    soundSinceMs = found === null ? Math.min(soundSinceMs, nowMs) : Infinity;
    return found ?? (nowMs - soundSinceMs < site.timing.settleMs ? `${name} has only just begun to vote` : null);
  }
  const servers = serversOf(await statusOf(site));
  if (!isTooFewForWitness(servers.length) && !hasTie(servers.length))
    return site.print(`${name} is a witness. Beside ${servers.length} servers, it votes only in place of a lost one.`);
  const problem = await waitFor(site, look, site.timing.settleMs * 6);
  if (problem === null) return site.print(`${name} is a witness, and votes.`);
  // Without the witness, the other server would lose its quorum too.
  const isServerDown = serversOf(await statusOf(site)).some(({ liveness }) => liveness !== 'alive');
  const advice = isServerDown ? '' : ` Fix that and run this command again, or remove it with \`shoal leave ${name}\`.`;
  throw new Error(`${name} has joined, but does not protect the cluster yet: ${clause(problem)}.${advice}`);
}

const serversOf = ({ members }: ClusterStatus): ClusterStatus['members'] => members.filter(({ witness }) => !witness);

function witnessProblem(status: ClusterStatus, name: string): string | null {
  const { members, problems = [] } = status;
  const member = members.find((each) => each.name === name);
  if (member?.witness !== true) return `${name} is not a witness`;
  const apart = problems.find(({ reason }) => reason === 'VotersRelayed' || reason === 'TooFewVoters');
  if (apart !== undefined) return apart.message;
  const absent = members.find(({ voter, keepsUp }) => voter && !keepsUp);
  if (absent !== undefined) return problemOf(status, absent.name) ?? `${absent.name} is not up to date`;
  if (member.voter) return null;
  if (isTooFewForWitness(serversOf(status).length)) return 'the cluster has only one server';
  const other = members.find(({ voter, witness }) => voter && witness);
  if (other !== undefined) return `only one witness votes, and that is ${other.name}`;
  return `${name} does not vote; it must connect directly to both servers`;
}
