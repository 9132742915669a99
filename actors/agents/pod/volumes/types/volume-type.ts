// A volume type translates its part of a pod's spec into something that the volumes port can set up.

import type { Pod } from '../../../../../cluster/objects/types.ts';
import type { TokenProjection, Volume, VolumeSources } from '../../../../../cluster/objects/volumes.ts';
import type { VolumeSource } from '../../../../../cluster/ports/volumes.ts';
import type { State } from '../../../../../cluster/state/state.ts';
import type { PeerServices } from '../../../../services.ts';

export type VolumeType<Name extends keyof VolumeSources> =
  (spec: VolumeSources[Name], context: VolumeContext) => VolumePlan | Unavailable;

export interface VolumeContext {
  readonly pod: Pod;
  readonly volume: Volume;
  readonly state: State;
  readonly node: PeerServices['self'];
  /** The pod's current token, or null if the pod is to run without one. */
  token(projection: TokenProjection): string | null | Unavailable;
}

export interface VolumePlan {
  readonly source: VolumeSource;
  /** Mount it read-only, whatever the container asks for. */
  readonly readOnly: boolean;
  readonly appliesFsGroup: boolean;
}

/** Why a volume can't be set up yet. It becomes a FailedMount event. */
export interface Unavailable { readonly error: string }
