// A claim can ask that its volume outlast it for a day. Meanwhile, a new claim of the same name that names the volume
// gets it back, and any other starts empty.

import { volumeKeepingLimits } from '../../limits/kept-volumes.ts';
import { shoalKey } from '../keys.ts';
import type { KubeObject } from '../types.ts';
import { count, having, optional, text } from '../values/shape.ts';
import { confinedClaimAnnotation } from './open-volumes.ts';
import type { PersistentVolume } from './storage.ts';

/** On a claim, with "true". */
export const keepVolumeAnnotation = shoalKey('keep-volume');
/** On a claim: the time of the command that deletes it. */
export const keptAtAnnotation = shoalKey('kept-at');
/** On a volume: a `Keeping`, as JSON. */
export const keptAnnotation = shoalKey('kept');

/** `GET` with `/NAMESPACE` lists its `KeptVolume`s. */
export const keptVolumesPath = '/shoal/v1/kept-volumes';

type ClaimMetadata = Pick<KubeObject['metadata'], 'labels' | 'annotations'>;

export interface KeptVolume {
  /** When it was deleted, in RFC 3339. */
  readonly at: string;
  /** Rounded up. */
  readonly hoursLeft: number;
  /** The claim that gets it back. */
  readonly claim: { readonly metadata: ClaimMetadata & { readonly name: string }; readonly spec: object };
}

export interface Keeping {
  /** A later namespace of the same name may be someone else's. */
  readonly namespaceUid: string;
  /** The reclaim policy that it gets back. */
  readonly policy: string;
  /** How long it has been kept, by leaders' monotonic clocks. */
  readonly hours: number;
  /** When its claim was deleted. Release 0.10.0 recorded neither this nor the next field. */
  readonly at?: string | undefined;
  readonly metadata?: ClaimMetadata | undefined;
}

const isKeeping = having({ namespaceUid: text, policy: text, hours: count, at: optional(text) });

export function keepingOf({ metadata }: PersistentVolume): Keeping | null {
  try {
    const keeping: unknown = JSON.parse(metadata.annotations?.[keptAnnotation] ?? 'null');
    return isKeeping(keeping) ? (keeping as Keeping) : null;
  } catch {
    return null;
  }
}

/** What a claim that gets the volume back inherits. Undefined if that is too large to remember. */
export function lastingMetadataOf({
  metadata: { labels = {}, annotations = {} },
}: KubeObject): ClaimMetadata | undefined {
  const own = Object.entries(annotations).filter(
    ([key]) => !key.includes('kubernetes.io/') && key !== confinedClaimAnnotation && key !== keptAtAnnotation,
  );
  const lasting = { labels, annotations: Object.fromEntries(own) };
  return JSON.stringify(lasting).length <= volumeKeepingLimits.metadataCharsMax ? lasting : undefined;
}
