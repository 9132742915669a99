// The cluster as a chore sees it: the questions that it asks, and how it waits.

import type { PeerStatus } from '../../../actors/peer/status.ts';
import type { Node } from '../../../cluster/objects/types.ts';
import { dependenciesPath } from '../../../cluster/protocol/dependencies.ts';
import type { Dependency } from '../../../cluster/protocol/dependencies.ts';
import { volumesPath } from '../../../cluster/state/volumes/volume-listing.ts';
import type { VolumeList } from '../../../cluster/state/volumes/volume-listing.ts';
import { ApiError } from '../../../sdk/client.ts';
import type { ObjectInput } from '../../../sdk/client.ts';
import { until } from '../../client/waiting.ts';
import type { Clock } from '../../client/waiting.ts';
import type { ChoreApi } from './transport.ts';
import { openApi, savedEndpoints } from './transport.ts';
import { addLimits } from '../../../cluster/limits/add.ts';
import { computer } from '../../client/computer.ts';
import type { KubeconfigFlags } from '../../client/kubeconfig-choice.ts';

export type Timing = Readonly<Record<'healthyTimeoutMs' | 'settleMs' | 'pollMs', number>>;

/** What every step of a chore works with. */
export interface ChoreContext {
  readonly api: ChoreApi;
  /** The name of the record that owns the cordons and lowered minimums. Absent if the chore has no record. */
  readonly choreName?: string;
  readonly timing: Timing;
  readonly clock: Clock;
  print(line: string): void;
}

/** The cluster of the user's kubeconfig. */
export async function openSavedSite(flags: KubeconfigFlags): Promise<ChoreContext> {
  const endpoints = savedEndpoints(flags);
  const api = await openApi(() => endpoints);
  if (api === null) throw new Error('no member of the cluster answers');
  return { api, timing: addLimits, clock: computer(), print: (line) => computer().console.log(line) };
}

/** Says what is still in the way, or null. */
export type Obstacle = () => Promise<string | Progress | null>;

/** A reason to keep waiting that has measurable progress, such as a volume being copied. */
export interface Progress {
  readonly text: string;
  readonly percent: number;
}

/** A wait is explained once it has lasted this long, and then at most this often. */
const reportMs = 5_000;

/** Resolves with null, or with the last obstacle. A percentage that it hasn't seen is progress, and restarts the time. */
export async function waitFor(
  { timing, clock, print }: Omit<ChoreContext, 'api'>,
  look: Obstacle,
  timeoutMs: number = timing.healthyTimeoutMs,
): Promise<string | null> {
  const progress = new Set<string>();
  let sinceMs = clock.nowMs();
  let reported = { obstacle: '', atMs: sinceMs };
  return until({ pollMs: timing.pollMs, clock }, async () => {
    const found = await look();
    if (found === null) return null;
    const isUnderWay = typeof found !== 'string';
    const obstacle = isUnderWay ? `${found.text} (${found.percent}%)` : found;
    const nowMs = clock.nowMs();
    if (isUnderWay && !progress.has(obstacle)) {
      progress.add(obstacle);
      sinceMs = nowMs;
    }
    if (nowMs - sinceMs >= timeoutMs) return obstacle;
    if (obstacle === reported.obstacle || nowMs - reported.atMs < reportMs) return undefined;
    print(`Waiting, because ${clause(obstacle)}.`);
    reported = { obstacle, atMs: nowMs };
    return undefined;
  });
}

/** Like `waitFor`, but rejects when the time is up. */
export async function insist(site: ChoreContext, look: Obstacle, timeoutMs?: number): Promise<void> {
  const obstacle = await waitFor(site, look, timeoutMs);
  if (obstacle !== null) throw new Error(`stopped waiting, because ${clause(obstacle)}.`);
}

/** For `catch`: the cluster answers 429 to a request that it can't grant yet, and says what it waits for. */
export function obstacleIfNotYet(error: unknown): string {
  if (error instanceof ApiError && error.code === 429) return error.message;
  throw error;
}

export const clause = (sentence: string): string => sentence.replace(/\.$/, '');

export const statusOf = ({ api }: ChoreContext): Promise<PeerStatus> => api.request('GET', '/shoal/v1/status');

/** Waits out an election. */
export async function hasQuorumSoon(site: ChoreContext): Promise<boolean> {
  const look = async (): Promise<string | null> => ((await statusOf(site)).quorum ? null : 'the cluster has no quorum');
  return (await waitFor(site, look, site.timing.settleMs)) === null;
}

const nodeKind = { apiVersion: 'v1', kind: 'Node' };

export const nodeNamed = (name: string): ObjectInput => ({ ...nodeKind, metadata: { name } });

export const nodesOf = async ({ api }: ChoreContext): Promise<Node[]> => (await api.list<Node>(nodeKind)).items;

export async function volumesOf({ api }: ChoreContext): Promise<VolumeList> {
  return api.request<VolumeList>('GET', volumesPath);
}

/** What depends on `node`, given that the nodes in `leaving` are removed too. */
export async function dependenciesOn(
  { api }: ChoreContext,
  node: string,
  leaving: readonly string[] = [],
): Promise<readonly Dependency[]> {
  const others = leaving.filter((each) => each !== node);
  const query = others.length === 0 ? '' : `?${new URLSearchParams({ with: others.join(',') })}`;
  const answer = api.request<{ items: Dependency[] }>('GET', `${dependenciesPath}/${encodeURIComponent(node)}${query}`);
  return (await answer).items;
}

export const isOnlyCopy = ({ kind }: Dependency): boolean => kind === 'local-data' || kind === 'last-copy';

/** As `namespace/name`. */
export const claimsAmong = (dependencies: readonly Dependency[]): string[] =>
  dependencies.flatMap(({ subject }) => /^claim\/(.+)/.exec(subject)?.[1] ?? []);
