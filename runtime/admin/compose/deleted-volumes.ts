// Says what deleting a claim would do to its data, lists the deleted volumes that the cluster keeps, and claims them again.

import { textAt } from '../../../cluster/objects/fields.ts';
import {
  keepVolumeAnnotation,
  keptAtAnnotation,
  keptVolumesPath,
} from '../../../cluster/objects/kinds/kept-volumes.ts';
import type { Fate, KeptVolume, KeptVolumes } from '../../../cluster/objects/kinds/kept-volumes.ts';
import type { KubeObject } from '../../../cluster/objects/types.ts';
import { volumesPath } from '../../../cluster/state/volumes/volume-listing.ts';
import type { ReserveRequest } from '../../../cluster/state/volumes/volume-listing.ts';
import type { Client } from '../../../sdk/client.ts';
import { within } from '../../client/waiting.ts';
import { kinds } from '../deploy/live/installed.ts';
import { sourceAnnotation } from '../deploy/translate/context.ts';
import type { Manifest } from '../deploy/translate/context.ts';

/** The volumes that one command has deleted. */
export interface Deletion {
  /** In RFC 3339. */
  readonly at: string;
  /** Unset if they don't expire, or the cluster doesn't say. */
  readonly until: string | undefined;
  /** It was in an earlier namespace of the same name, which may have been someone else's. */
  readonly isOrphan: boolean;
  /** Each names the volume that it had. */
  readonly claims: readonly Manifest[];
}

/** The node only has to confirm that it has the data, so this only has to outlast an election or a restart. */
const bindMsMax = 60_000;

const volumeOf = (claim: object): string => textAt(claim, 'spec.volumeName');

export const readKeptVolumes = (client: Client, namespace: string): Promise<KeptVolumes> =>
  client.request<KeptVolumes>('GET', `${keptVolumesPath}/${namespace}`);

/** By the claims' names. A member of release 0.11.0 doesn't say, and keeps for a day what asks for it. */
export async function fatesOf(
  client: Client,
  namespace: string,
  claims: readonly KubeObject[],
  isDisposable: boolean,
): Promise<Map<string, Fate>> {
  if (claims.length === 0) return new Map();
  const { fates } = await readKeptVolumes(client, namespace);
  const presumed: Fate = isDisposable ? { is: 'disposable' } : { is: 'kept-for-a-day' };
  const fateOf = (claim: KubeObject): Fate | undefined => (fates === undefined ? presumed : fates[claim.metadata.name]);
  return new Map(claims.map((claim) => [claim.metadata.name, (volumeOf(claim) && fateOf(claim)) || { is: 'empty' }]));
}

/** Call it before deleting the claim. Claims with the same `time` come back together. */
export async function markDeletion(client: Client, claim: KubeObject, fate: Fate, time: string): Promise<void> {
  const annotations = {
    [keptAtAnnotation]: time,
    ...(fate.is === 'kept-for-a-day' && { [keepVolumeAnnotation]: 'true' }),
  };
  await client.patch(claim, { metadata: { annotations } });
}

/** Oldest first. */
export async function listDeletions(client: Client, namespace: string): Promise<Deletion[]> {
  const { items, earlier = [] } = await readKeptVolumes(client, namespace);
  return [...deletionsOf(earlier, true), ...deletionsOf(items, false)];
}

function deletionsOf(volumes: readonly KeptVolume[], isOrphan: boolean): Deletion[] {
  const sorted = volumes.toSorted((a, b) => Date.parse(a.at) - Date.parse(b.at));
  return [...Map.groupBy(sorted, ({ at }) => at)].map(([at, group]) => ({
    at,
    until: group.flatMap(({ until }) => until ?? []).sort()[0],
    isOrphan,
    claims: group
      .map(({ claim }) => ({ ...kinds.claim, ...claim }) as Manifest)
      .sort((a, b) => (a.metadata.name < b.metadata.name ? -1 : 1)),
  }));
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

/** Lets this claim have the volume that it names, whoever had that before. Only an administrator may. */
export async function reserveFor(client: Client, namespace: string, claim: Manifest): Promise<void> {
  const request: ReserveRequest = { volume: volumeOf(claim), namespace, name: claim.metadata.name };
  await client.request('POST', `${volumesPath}/reserve`, request);
}

/** Resolves with why the volume has not come back, or with null. */
export async function claimAgain(client: Client, namespace: string, saved: Manifest): Promise<string | null> {
  const claim = { ...saved, metadata: { ...saved.metadata, namespace } };
  const isKept = async (): Promise<boolean> =>
    (await readKeptVolumes(client, namespace)).items.some((each) => volumeOf(each.claim) === volumeOf(claim));
  const isBound = async (): Promise<boolean> => textAt(await client.get(claim), 'status.phase') === 'Bound';
  if ((await client.get(claim)) === null) await client.create(claim);
  if (await within({ pollMs: 300, timeoutMs: bindMsMax }, isBound)) return null;
  // If the claim is bound just as this command gives up, its volume must be kept again.
  await client.patch(claim, { metadata: { annotations: { [keepVolumeAnnotation]: 'true' } } });
  await client.delete(claim);
  return (await isKept())
    ? 'no node that has its data has answered; see `shoal status`, and run this again'
    : 'its data has been erased; restore a backup instead';
}

/** After an interrupted command, a claim may be about to go, and its volume is listed only once it has. */
export async function awaitDeletions(client: Client, namespace: string): Promise<void> {
  let going: KubeObject | undefined;
  async function isSettled(): Promise<boolean> {
    const { items } = await client.list(kinds.claim, { namespace });
    going = items.find(
      ({ metadata }) =>
        metadata.deletionTimestamp !== undefined && metadata.annotations?.[keptAtAnnotation] !== undefined,
    );
    return going === undefined;
  }
  if (!(await within({ pollMs: 300, timeoutMs: bindMsMax }, isSettled)))
    throw new Error(`the volume ${going?.metadata.name} is still being deleted; run this again once it is gone`);
}

/** Creates the namespace into which a volume comes back, unless it exists. Resolves with whether it was missing. */
export async function ensureNamespace(client: Client, name: string): Promise<boolean> {
  const namespace = { apiVersion: 'v1', kind: 'Namespace', metadata: { name } };
  if ((await client.get(namespace)) !== null) return false;
  await client.create(namespace);
  return true;
}
