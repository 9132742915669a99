// What growing and shrinking do to volumes: local claims become replicated, and the minimum of copies follows the nodes.

import {
  formerMinCopiesAnnotation,
  minCopiesAnnotation,
  isReplicatedVolume,
} from '../../../cluster/objects/kinds/replicated-class.ts';
import { isReady } from '../../../cluster/objects/conditions.ts';
import { isActive } from '../../../cluster/objects/kinds/pod-state.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import { claimNamesOf } from '../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolume, StorageClass } from '../../../cluster/objects/kinds/storage.ts';
import { volumeText } from '../../../cluster/state/volumes/last-copies.ts';
import type { VolumeSummary } from '../../../cluster/state/volumes/volume-listing.ts';
import { insist, nodesOf, volumesOf, waitFor } from './site.ts';
import type { Progress, ChoreContext } from './site.ts';
import type { Step } from './steps.ts';
import { formerMinCopiesOf, hasExplicitMinimum, serversToRaise } from '../../../cluster/state/volumes/min-copies.ts';
import { isWitnessNode } from '../../../cluster/objects/records/nodes/witness.ts';
import { replicatedLimits } from '../../../cluster/limits/replicated-volumes.ts';
import { takesPods } from '../../../cluster/state/nodes/servers.ts';
import { loweredByAnnotation } from '../../../cluster/objects/records/nodes/chores.ts';

const volumeKind = { apiVersion: 'v1', kind: 'PersistentVolume' };

export const replicatedVolumesOf = async (site: ChoreContext): Promise<VolumeSummary[]> =>
  (await volumesOf(site)).volumes.filter(({ type }) => type === 'replicated');

/** `move` is `shoal volume move`, which also follows a move that has begun. */
export function moveClaims(
  claims: readonly string[],
  move: (claim: string) => Promise<void>,
  isGiven: boolean | undefined,
  need?: string,
): Step[] {
  if (claims.length === 0) return [];
  return [
    {
      lines: claims.map(
        (claim) => `move ${claim} to a replicated volume; its pods stop while the busy files are copied`,
      ),
      consent: { flag: '--move-claims', isGiven, action: `replicate ${claims.join(', ')}`, need },
      async run() {
        for (const claim of claims) await move(claim);
      },
    },
  ];
}

/** A pod that takes longer to start, or never will, doesn't hold up the next move. */
const restartMsMax = 30_000;

/** Makes each move wait for the pods of the one before. Its copying would slow their start, and prolong their outage. */
export function pacedMoves(
  site: ChoreContext,
  move: (claim: string) => Promise<void>,
): (claim: string) => Promise<void> {
  let previous: string | null = null;
  return async (claim) => {
    const moved = previous;
    if (moved !== null) await waitFor(site, () => unreadyUser(site, moved), restartMsMax);
    await move(claim);
    previous = claim;
  };
}

async function unreadyUser({ api }: ChoreContext, claim: string): Promise<string | null> {
  const [namespace = '', name = ''] = claim.split('/');
  const { items } = await api.list<Pod>({ apiVersion: 'v1', kind: 'Pod' }, { namespace });
  const unready = items.find((pod) => claimNamesOf(pod).includes(name) && isActive(pod) && !isReady(pod));
  return unready === undefined ? null : `pod ${namespace}/${unready.metadata.name} is not ready yet`;
}

/** Lets the volumes take writes with this many copies, and notes their former minimum. `names` default to all that need more. */
export async function lowerMinimums(site: ChoreContext, copies: number, names?: readonly string[]): Promise<void> {
  const above = async (): Promise<VolumeSummary[]> =>
    (await replicatedVolumesOf(site)).filter(
      ({ name, requiredCopies }) => requiredCopies > copies && (names?.includes(name) ?? true),
    );
  for (const name of names ?? (await above()).map((volume) => volume.name)) {
    const volume = await site.api.get({ ...volumeKind, metadata: { name } });
    if (volume === null) continue;
    const known = volume.metadata.annotations ?? {};
    const former =
      known[formerMinCopiesAnnotation] ?? known[minCopiesAnnotation] ?? `${replicatedLimits.minCopiesDefault}`;
    const annotations = {
      [minCopiesAnnotation]: `${copies}`,
      [formerMinCopiesAnnotation]: former,
      [loweredByAnnotation]: site.choreName,
    };
    await site.api.patch(volume, { metadata: { annotations } });
  }
  await insist(site, async () => {
    const volume = (await above()).find(({ claim }) => claim !== null);
    return volume === undefined ? null : `${volumeText(volume)} still needs ${volume.requiredCopies} copies`;
  });
}

interface Minimum {
  readonly volume: PersistentVolume;
  /** Its claim, or else its own name. */
  readonly title: string;
  readonly isExplicit: boolean;
}

async function minimumsOf({ api }: ChoreContext): Promise<Minimum[]> {
  const classes = (await api.list<StorageClass>({ apiVersion: 'storage.k8s.io/v1', kind: 'StorageClass' })).items;
  return (await api.list<PersistentVolume>(volumeKind)).items.filter(isReplicatedVolume).map((volume) => {
    const { claimRef, storageClassName } = volume.spec;
    return {
      volume,
      title:
        claimRef && volume.status?.phase !== 'Released'
          ? `${claimRef.namespace}/${claimRef.name}`
          : volume.metadata.name,
      isExplicit: hasExplicitMinimum(
        volume,
        classes.find(({ metadata }) => metadata.name === storageClassName),
      ),
    };
  });
}

/** For two servers: offers to let the existing volumes go on with one copy, as new ones do. */
export async function lowerForTwoServers(site: ChoreContext, isGiven: boolean | undefined): Promise<Step[]> {
  async function look(): Promise<{ chosen?: Minimum[]; usual?: Minimum[] }> {
    const above = (await minimumsOf(site)).filter(
      ({ volume }) => volume.metadata.annotations?.[minCopiesAnnotation] !== '1',
    );
    return Object.groupBy(above, ({ isExplicit }) => (isExplicit ? 'chosen' : 'usual'));
  }
  // An earlier step may have replicated more claims.
  async function run(): Promise<void> {
    const names = ((await look()).usual ?? []).map(({ volume }) => volume.metadata.name);
    await lowerMinimums(site, 1, names);
  }
  const { chosen = [], usual = [] } = await look();
  for (const { title } of chosen)
    site.print(`${title} has a minCopies that you chose, so its writes wait while either server is away.`);
  if (usual.length === 0) return isGiven === true ? [{ lines: [], run }] : [];
  const action = `let ${usual.map(({ title }) => title).join(', ')} take writes with one copy while a server is away`;
  const lines = [action, 'warning: such writes are lost if that one disk fails before the other server has caught up'];
  return [{ lines, consent: { flag: '--lower-min-copies', isGiven, action }, run }];
}

/**
 * The steps that raise lowered minimums of copies again. This never blocks writes: a higher minimum takes effect only
 * once that many copies are in sync. With `keepsPairs`, a default minimum stays low on two servers.
 */
export async function restoreMinimums(site: ChoreContext, servers: number): Promise<Step[]> {
  return (await minimumsOf(site)).flatMap(({ volume, title, isExplicit }): Step[] => {
    const former = formerMinCopiesOf(volume);
    if (former === null || servers < (isExplicit ? former : serversToRaise(former))) return [];
    if (Number(volume.metadata.annotations?.[minCopiesAnnotation]) > former) return [];
    const annotations = { [minCopiesAnnotation]: `${former}`, [formerMinCopiesAnnotation]: null };
    return [
      {
        lines: [`raise the minimum of copies of ${title} back to ${former}`],
        run: async () => void (await site.api.patch(volume, { metadata: { annotations } })),
      },
    ];
  });
}

/**
 * With two servers, lists the volumes whose other copy has yet to catch up with the one on `node`. Until it has, that
 * node alone has the latest writes, and nothing could take over from it.
 */
export async function unsyncedCopies(
  site: ChoreContext,
  node: string,
): Promise<{ subject: string; why: string | Progress }[]> {
  if ((await nodesOf(site)).filter((each) => !isWitnessNode(each)).length !== 2) return [];
  return (await replicatedVolumesOf(site)).flatMap((volume) => {
    const own = volume.copies.find((copy) => copy.node === node);
    const other = volume.copies.find((copy) => copy !== own);
    if (volume.claim === null || own?.state !== 'InSync' || other === undefined || volume.goodCopies > 1) return [];
    const text = `the copy of ${volumeText(volume)} on ${other.node} is ${other.state}, so only ${node} has its latest writes`;
    return {
      subject: `claim/${volume.claim}`,
      why: other.progress === undefined ? text : { text, percent: other.progress.percent },
    };
  });
}

/** Names a claim that has fewer good copies than the nodes allow, or than it had `before`. */
export async function missingCopy(
  site: ChoreContext,
  before?: readonly VolumeSummary[],
): Promise<string | Progress | null> {
  const { volumes, nodes: reports = [] } = await volumesOf(site);
  const unable = new Set(reports.filter(({ problem }) => problem !== null).map(({ name }) => name));
  const able = (await nodesOf(site)).filter((node) => takesPods(node) && !unable.has(node.metadata.name)).length;
  for (const volume of volumes.filter(({ type, claim }) => type === 'replicated' && claim !== null)) {
    const possible = before === undefined ? able : (before.find(({ name }) => name === volume.name)?.goodCopies ?? 0);
    const wanted = Math.min(volume.wantedCopies, possible);
    if (volume.goodCopies >= wanted) continue;
    const progress = volume.copies.find((copy) => copy.progress !== undefined)?.progress;
    const text = `${volumeText(volume)} has ${volume.goodCopies} of ${wanted} copies`;
    return progress === undefined ? text : { text, percent: progress.percent };
  }
  return null;
}
