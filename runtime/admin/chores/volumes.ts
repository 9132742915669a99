// What growing and shrinking do to volumes: local claims become replicated, and the minimum of copies follows the nodes.

import { formerMinCopiesAnnotation, minCopiesAnnotation } from '../../../cluster/objects/kinds/replicated-class.ts';
import type { PersistentVolume } from '../../../cluster/objects/kinds/storage.ts';
import { volumeText } from '../../../cluster/state/last-copies.ts';
import type { VolumeSummary } from '../../../cluster/state/volume-listing.ts';
import { insist, nodesOf, takesPods, volumesOf } from './site.ts';
import type { Progress, Site } from './site.ts';
import type { Step } from './steps.ts';

const volumeKind = { apiVersion: 'v1', kind: 'PersistentVolume' };

export const replicatedVolumesOf = async (site: Site): Promise<VolumeSummary[]> =>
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
      lines: claims.map((claim) => `move ${claim} to a replicated volume; its pods stop while the files are copied`),
      consent: { flag: '--move-claims', isGiven, action: `replicate ${claims.join(', ')}`, need },
      async run() {
        for (const claim of claims) await move(claim);
      },
    },
  ];
}

/** Lets every volume take writes with this many copies, and notes its former minimum. */
export async function lowerMinimums(site: Site, copies: number): Promise<void> {
  const above = async (): Promise<VolumeSummary[]> =>
    (await replicatedVolumesOf(site)).filter(({ requiredCopies }) => requiredCopies > copies);
  for (const { name, requiredCopies } of await above()) {
    const volume = await site.api.get({ ...volumeKind, metadata: { name } });
    if (volume === null) continue;
    const known = volume.metadata.annotations ?? {};
    const former = known[formerMinCopiesAnnotation] ?? known[minCopiesAnnotation] ?? `${requiredCopies}`;
    const annotations = { [minCopiesAnnotation]: `${copies}`, [formerMinCopiesAnnotation]: former };
    await site.api.patch(volume, { metadata: { annotations } });
  }
  await insist(site, async () => {
    const volume = (await above()).find(({ claim }) => claim !== null);
    return volume === undefined ? null : `${volumeText(volume)} still needs ${volume.requiredCopies} copies`;
  });
}

/** This never blocks writes: a higher minimum takes effect only once that many copies are in sync. */
export async function restoreMinimums({ api }: Site, nodes: number): Promise<Step[]> {
  return (await api.list<PersistentVolume>(volumeKind)).items.flatMap((volume): Step[] => {
    const former = volume.metadata.annotations?.[formerMinCopiesAnnotation];
    if (!(Number(former) <= nodes)) return [];
    const { claimRef } = volume.spec;
    const name = claimRef ? `${claimRef.namespace}/${claimRef.name}` : volume.metadata.name;
    const annotations = { [minCopiesAnnotation]: former, [formerMinCopiesAnnotation]: null };
    return [
      {
        lines: [`raise the minimum of copies of ${name} back to ${former}`],
        run: async () => void (await api.patch(volume, { metadata: { annotations } })),
      },
    ];
  });
}

/** Names a claim that has fewer good copies than the nodes allow, or than it had `before`. */
export async function missingCopy(site: Site, before?: readonly VolumeSummary[]): Promise<string | Progress | null> {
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
