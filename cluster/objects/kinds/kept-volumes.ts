// What a PersistentVolume remembers of its deleted claim, and how deleted volumes are listed. Usually the memory passes
// to a `DeletedVolume` at once. It stays on a volume that is retained, such as a CSI driver's.

import { deletedVolumeLimits } from '../../limits/deleted-volumes.ts';
import { shoalKey } from '../keys.ts';
import type { KubeObject } from '../types.ts';
import { count, having, optional, text } from '../values/shape.ts';
import { confinedClaimAnnotation } from './open-volumes.ts';
import type { PersistentVolume } from './storage.ts';

/** On a claim, with "true". Its volume is retained for a day, as a project's is, if no node can keep its data. */
export const keepVolumeAnnotation = shoalKey('keep-volume');
/** On a claim: the time of the command that deletes it. */
export const keptAtAnnotation = shoalKey('kept-at');
/** On a volume: a `Keeping`, as JSON. */
export const keptAnnotation = shoalKey('kept');
/** On a Node, with "true": its disk is too full to keep deleted data. */
export const shortOfRoomAnnotation = shoalKey('short-of-room');

/** `GET` with `/NAMESPACE` answers with `KeptVolumes`. */
export const keptVolumesPath = '/shoal/v1/kept-volumes';

export type ClaimMetadata = Pick<KubeObject['metadata'], 'labels' | 'annotations'>;

export interface KeptVolumes {
  readonly items: readonly KeptVolume[];
  /** Those of earlier namespaces of this name. Only an administrator is told. */
  readonly earlier?: readonly KeptVolume[];
  /** By the name of each bound claim, what its deletion would do. Release 0.11.0 doesn't say. */
  readonly fates?: Readonly<Record<string, Fate>>;
  /** By the name of each local claim, how much deleted data its node would erase for it. */
  readonly erasableBytes?: Readonly<Record<string, number>>;
}

export interface KeptVolume {
  /** When it was deleted, in RFC 3339. */
  readonly at: string;
  /** Rounded up. */
  readonly hoursLeft: number;
  /** In RFC 3339. Unset if it doesn't expire. */
  readonly until?: string;
  /** The claim that gets it back. */
  readonly claim: {
    readonly metadata: ClaimMetadata & { readonly name: string };
    readonly spec: { readonly volumeName: string };
  };
}

/**
 * `empty`: it has never been used. `disposable`: it belongs to a preview, a pod or a task. `retained`: its
 * PersistentVolume stays. `foreign`: its driver decides. `unsupported`: the feature level is below 12.
 * `kept-for-a-day`: it would be one of those two, but is a project's.
 */
export type Fate =
  | { readonly is: 'no-room'; readonly nodes: readonly string[] }
  | { readonly is: 'kept' | 'kept-for-a-day' | 'empty' | 'disposable' | 'retained' | 'foreign' | 'unsupported' };

export interface Keeping {
  /** A later namespace of the same name may be someone else's. */
  readonly namespaceUid: string;
  /** The reclaim policy that it gets back. Unset if its own policy has been left alone, and decides. */
  readonly policy?: string;
  /** How long it has been retained, by leaders' monotonic clocks. */
  readonly hours: number;
  /** When its claim was deleted. Release 0.10.0 recorded neither this nor the next field. */
  readonly at?: string | undefined;
  readonly metadata?: ClaimMetadata | undefined;
  /** Its data goes at once. From feature level 12. */
  readonly isDisposable?: true;
}

const isKeeping = having({ namespaceUid: text, policy: optional(text), hours: count, at: optional(text) });

export function keepingOf({ metadata }: PersistentVolume): Keeping | null {
  try {
    const keeping: unknown = JSON.parse(metadata.annotations?.[keptAnnotation] ?? 'null');
    return isKeeping(keeping) ? (keeping as Keeping) : null;
  } catch {
    return null;
  }
}

export function withKeeping(volume: PersistentVolume, keeping: Keeping | null): PersistentVolume {
  const { [keptAnnotation]: _, ...others } = volume.metadata.annotations ?? {};
  const annotations = keeping === null ? others : { ...others, [keptAnnotation]: JSON.stringify(keeping) };
  return { ...volume, metadata: { ...volume.metadata, annotations } };
}

/** What a claim that gets the volume back inherits. Labels alone if the rest is too large to remember. */
export function lastingMetadataOf({
  metadata: { labels = {}, annotations = {} },
}: KubeObject): ClaimMetadata | undefined {
  const ofDeletion = [confinedClaimAnnotation, keptAtAnnotation, keepVolumeAnnotation];
  const own = Object.entries(annotations).filter(
    ([key]) => !key.includes('kubernetes.io/') && !ofDeletion.includes(key),
  );
  return [{ labels, annotations: Object.fromEntries(own) }, { labels }].find(
    (lasting) => JSON.stringify(lasting).length <= deletedVolumeLimits.metadataCharsMax,
  );
}
