// Has the cluster keep the volume of a claim that is deleted, lists those that it keeps, and claims them again.

import { textAt } from '../../../cluster/objects/fields.ts';
import {
  keepVolumeAnnotation,
  keptAtAnnotation,
  keptVolumesPath,
} from '../../../cluster/objects/kinds/kept-volumes.ts';
import type { KeptVolume } from '../../../cluster/objects/kinds/kept-volumes.ts';
import type { KubeObject } from '../../../cluster/objects/types.ts';
import type { Client } from '../../../sdk/client.ts';
import { within } from '../../client/waiting.ts';
import { kinds } from '../deploy/live/installed.ts';
import { sourceAnnotation } from '../deploy/translate/context.ts';
import type { Manifest } from '../deploy/translate/context.ts';
import { pruneRecord, recordedVolumes, volumeOf } from './recorded-deletions.ts';

/** The volumes that one command has deleted. */
export interface Deletion {
  /** In RFC 3339. */
  readonly at: string;
  readonly hoursLeft: number;
  /** Each names the volume that it had. */
  readonly claims: readonly Manifest[];
}

/** The leader binds a kept volume at once, so this only has to outlast an election. */
const bindMsMax = 60_000;

/** Call it before deleting the claim. False if it has no volume. Claims with the same `time` come back together. */
export async function keepVolumeOf(client: Client, claim: KubeObject, time: string): Promise<boolean> {
  if (volumeOf(claim) === '') return false;
  const annotations = { [keepVolumeAnnotation]: 'true', [keptAtAnnotation]: time };
  await client.patch(claim, { metadata: { annotations } });
  await pruneRecord(client, claim.metadata.namespace ?? '');
  return true;
}

/** Oldest first. */
export async function listDeletions(client: Client, namespace: string): Promise<Deletion[]> {
  const volumes = (await keptVolumes(client, namespace)).toSorted((a, b) => Date.parse(a.at) - Date.parse(b.at));
  return [...Map.groupBy(volumes, ({ at }) => at)].map(([at, group]) => ({
    at,
    hoursLeft: Math.min(...group.map(({ hoursLeft }) => hoursLeft)),
    claims: group
      .map(({ claim }) => ({ ...kinds.claim, ...claim }) as Manifest)
      .sort((a, b) => (a.metadata.name < b.metadata.name ? -1 : 1)),
  }));
}

async function keptVolumes(client: Client, namespace: string): Promise<KeptVolume[]> {
  const recorded = await recordedVolumes(client, namespace);
  const { items } = await client.request<{ items: KeptVolume[] }>('GET', `${keptVolumesPath}/${namespace}`);
  return items.map((kept) => {
    const older = recorded.find(({ claim }) => volumeOf(claim) === volumeOf(kept.claim));
    return older === undefined ? kept : { ...older, hoursLeft: kept.hoursLeft };
  });
}

export const namesIn = ({ claims }: Deletion): string => claims.map(({ metadata }) => metadata.name).join(', ');

/** The names of the claims that have since taken the place of these. */
export async function successorsOf(client: Client, namespace: string, claims: readonly Manifest[]): Promise<string[]> {
  const { items } = await client.list(kinds.claim, { namespace });
  return items.filter((newer) => claims.some((old) => replaces(newer, old))).map(({ metadata }) => metadata.name);
}

const sourceOf = ({ metadata }: KubeObject | Manifest): string =>
  metadata.annotations?.[sourceAnnotation] ?? metadata.name;

export const replaces = (newer: KubeObject | Manifest, old: Manifest): boolean =>
  volumeOf(newer) !== volumeOf(old) && (newer.metadata.name === old.metadata.name || sourceOf(newer) === sourceOf(old));

/** False if the cluster no longer has the volume. */
export async function claimAgain(client: Client, namespace: string, saved: Manifest): Promise<boolean> {
  // If this command gives up just as the claim is bound, the volume must be kept again.
  const annotations = { ...saved.metadata.annotations, [keepVolumeAnnotation]: 'true' };
  const claim = { ...saved, metadata: { ...saved.metadata, namespace, annotations } };
  if ((await client.get(claim)) === null) await client.create(claim);
  const isBound = async (): Promise<boolean> => textAt(await client.get(claim), 'status.phase') === 'Bound';
  const isBack = await within({ pollMs: 300, timeoutMs: bindMsMax }, isBound);
  if (isBack) await pruneRecord(client, namespace);
  else await client.delete(claim);
  return isBack === true;
}

/** After an interrupted `down`, a claim may be about to go, and its volume is kept only once it has. */
export async function awaitDeletions(client: Client, namespace: string): Promise<void> {
  let going: KubeObject | undefined;
  async function isSettled(): Promise<boolean> {
    const { items } = await client.list(kinds.claim, { namespace });
    going = items.find(
      ({ metadata }) =>
        metadata.deletionTimestamp !== undefined && metadata.annotations?.[keepVolumeAnnotation] === 'true',
    );
    return going === undefined;
  }
  if (!(await within({ pollMs: 300, timeoutMs: bindMsMax }, isSettled)))
    throw new Error(`the volume ${going?.metadata.name} is still being deleted; run this again once it is gone`);
}
