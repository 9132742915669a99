// A claim can ask that its volume outlast it for a day. Meanwhile, a new claim of the same name that names the volume
// gets it back, and any other starts empty.

import { shoalKey } from '../keys.ts';
import { count, having, text } from '../values/shape.ts';
import type { PersistentVolume } from './storage.ts';

/** On a claim, with "true". */
export const keepVolumeAnnotation = shoalKey('keep-volume');
/** On a volume: a `Keeping`, as JSON. */
export const keptAnnotation = shoalKey('kept');

export interface Keeping {
  /** A later namespace of the same name may be someone else's. */
  readonly namespaceUid: string;
  /** The reclaim policy that it gets back. */
  readonly policy: string;
  /** How long it has been kept, by leaders' monotonic clocks. */
  readonly hours: number;
}

const isKeeping = having({ namespaceUid: text, policy: text, hours: count });

export function keepingOf({ metadata }: PersistentVolume): Keeping | null {
  try {
    const keeping: unknown = JSON.parse(metadata.annotations?.[keptAnnotation] ?? 'null');
    return isKeeping(keeping) ? (keeping as Keeping) : null;
  } catch {
    return null;
  }
}
