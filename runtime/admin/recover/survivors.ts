// Finds the members that are left after the loss of a quorum, and makes sure that the others are out of reach.

import { recoveryOf } from '../../../actors/member/membership/recovery.ts';
import type { PeerStatus } from '../../../actors/peer/status.ts';
import { internalAddress } from '../../../cluster/objects/network/node-network.ts';
import type { Node } from '../../../cluster/objects/types.ts';
import { ApiError, createClient } from '../../../sdk/client.ts';
import type { Client } from '../../../sdk/client.ts';
import { endpointOf } from '../../client/kubeconfig.ts';
import type { Endpoint } from '../../client/kubeconfig.ts';
import { NoAnswer } from '../../client/no-answer.ts';
import type { ClientFlags } from '../../client/requests.ts';
import { createHttpTransport } from '../../client/transport.ts';
import { within } from '../../client/waiting.ts';

export interface Survivor {
  /** It leads to this peer, and to no other. */
  readonly endpoint: Endpoint;
  readonly api: Client;
  readonly status: PeerStatus;
}

export interface Survey {
  /** By name. */
  readonly survivors: readonly Survivor[];
  /** The nodes whose address refuses connections, as that of a running machine does when its peer is stopped. */
  readonly refusing: readonly string[];
}

/** What a server has answered: its status, an error, or nothing. */
type Probe = Survivor | Error | 'refused' | 'silent';

/** A server that accepts no connection in this time counts as gone. The sites are down meanwhile. */
const connectMs = 4_000;
const attemptMs = 20_000;
/** How long the survivors get to notice the loss. Gossip takes up to about ten seconds. */
const noticeMsMax = 30_000;
const pollMs = 500;

/** Asks every peer: those of the kubeconfig, and those that the cluster's state names. */
export async function surveyPeers(flags: ClientFlags): Promise<Survey> {
  const saved = endpointOf(flags).contexts.map((context) => endpointOf({ ...flags, context }));
  const answers = await Promise.all(saved.map(probe));
  const silentServers = saved.filter((_, index) => answers[index] === 'silent').flatMap(({ servers }) => servers);
  const first = answers.find(isSurvivor);
  if (first === undefined) {
    const failure = answers.find((answer) => answer instanceof Error);
    throw failure ?? new Error('no peer answers; start the surviving peers with `shoal start` first');
  }
  const found = new Map(answers.filter(isSurvivor).map((survivor) => [survivor.status.name, survivor]));
  const refusing: string[] = [];

  async function probeNode(node: Node): Promise<void> {
    const { name } = node.metadata;
    const server = serverOf(node);
    if (found.has(name) || server === null || silentServers.includes(server)) return;
    const answer = await probe(endpointOf({ ...flags, server }));
    if (answer instanceof Error)
      throw new Error(`${name} is still running, but gives no status (${answer.message}); repair it, or switch it off`);
    if (answer === 'refused') refusing.push(name);
    if (isSurvivor(answer) && !found.has(answer.status.name)) found.set(answer.status.name, answer);
  }
  const { items } = await first.api.request<{ items: Node[] }>('GET', '/api/v1/nodes?resourceVersion=0');
  await Promise.all(items.map(probeNode));
  const survivors = [...found.values()].toSorted((a, b) => (a.status.name < b.status.name ? -1 : 1));
  return { survivors, refusing: refusing.sort() };
}

const isSurvivor = (answer: Probe): answer is Survivor => typeof answer !== 'string' && !(answer instanceof Error);

function serverOf(node: Node): string | null {
  const host = internalAddress(node);
  const port = node.metadata.annotations?.['shoal.dev/api-port'];
  return host && port ? `https://${host}:${port}` : null;
}

async function probe(endpoint: Endpoint): Promise<Probe> {
  const api = createClient(createHttpTransport(endpoint, { connectMs, attemptMs, isPooled: false }), 'shoal');
  try {
    return { endpoint, api, status: await statusFrom(api) };
  } catch (error) {
    if (error instanceof ApiError || (error instanceof NoAnswer && error.wasSent)) return error;
    return error instanceof NoAnswer && error.isRefused ? 'refused' : 'silent';
  }
}

export const statusFrom = (api: Client): Promise<PeerStatus> => api.request('GET', '/shoal/v1/status');

export const leads = ({ status }: Survivor): boolean => status.leader === status.id;

/** Waits until the survivors have noticed that the others are gone, or one of them leads. Returns their new statuses. */
export async function awaitLoss(survivors: readonly Survivor[]): Promise<readonly Survivor[]> {
  let current = survivors;
  await within({ pollMs, timeoutMs: noticeMsMax }, async () => {
    current = await Promise.all(current.map(async (each) => ({ ...each, status: await statusFrom(each.api) })));
    return current.some(leads) || obstacleTo(longestLog(current), current) === null;
  });
  return current;
}

/** Why the cluster can't be recovered through `chosen` now, or null. The peer applies the same rules. */
export function obstacleTo({ status }: Survivor, survivors: readonly Survivor[]): string | null {
  const names = survivors.map((each) => each.status.name);
  const follower = survivors.find((each) => each.status.leader !== null)?.status;
  if (follower !== undefined) {
    const leader = follower.members.find(({ id }) => id === follower.leader)?.name ?? follower.leader;
    return `${leader} is the leader: there is nothing to recover`;
  }
  const voters = status.members.filter(({ voter }) => voter);
  const [voter] = voters;
  if (voter !== undefined && voters.length === 1 && names.includes(voter.name))
    return `${voter.name} is the only voter, and still answers: there is nothing to recover`;
  // Such a member is running, and only its handshakes fail.
  const mismatch = status.problems?.find(({ reason }) => reason === 'ClockMismatch');
  if (mismatch !== undefined) return mismatch.message;
  const recovery = recoveryOf(status, status.members, names);
  return 'obstacle' in recovery ? recovery.obstacle : null;
}

/** By Raft's order: the last term, then the last index. */
export const longestLog = (survivors: readonly Survivor[]): Survivor =>
  survivors.reduce((best, each) => (isLonger(each.status, best.status) ? each : best));

const isLonger = (a: PeerStatus, b: PeerStatus): boolean =>
  a.lastTerm > b.lastTerm || (a.lastTerm === b.lastTerm && a.lastIndex > b.lastIndex);

/** The members that don't answer, by name. */
export function lostMembers({ status }: Survivor, survivors: readonly Survivor[]): string[] {
  const left = new Set(survivors.map((each) => each.status.name));
  return status.members
    .map(({ name }) => name)
    .filter((name) => !left.has(name))
    .sort();
}
