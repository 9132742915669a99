// A volume type is three pure functions: the API calls `defaults` and `validate`, and the kubelet calls `plan`.

import type { Allocatable } from '../../../objects/kinds/resource-value.ts';
import type { Pod } from '../../../objects/types.ts';
import type { TokenProjection, Volume } from '../../../objects/volumes.ts';
import type { VolumeSource } from '../../../ports/volumes.ts';
import type { State } from '../../../state/state.ts';
import type { Errors, Loose } from '../shared/validate.ts';

export interface VolumeType<Source> {
  defaults?(source: Loose<Source>): Loose<Source>;
  /** Runs after `defaults`. The messages are those of Kubernetes. */
  validate(errors: Errors, source: Loose<Source>, path: string): void;
  /** Translates a valid source into something that the volumes port can set up. */
  plan(source: Source, context: VolumeContext): VolumePlan | Unavailable;
}

export interface VolumeContext {
  readonly pod: Pod;
  readonly volume: Volume;
  readonly state: State;
  readonly node: { readonly name: string; readonly capacity: Allocatable };
  /** Whether the cluster has keys to sign tokens with. */
  readonly hasTokenKeys: boolean;
  /** The pod's current token, or null if the pod is to run without one. */
  token(projection: TokenProjection): string | null | Unavailable;
}

export interface VolumePlan {
  readonly source: VolumeSource;
  /** Mount it read-only, whatever the container asks for. */
  readonly readOnly: boolean;
  readonly appliesFsGroup: boolean;
  /** See `SetUpCall`. */
  readonly alias?: string;
}

/** Why a volume can't be set up yet. It becomes a FailedMount event. */
/** `isPending`: it is on its way, so there is nothing to warn of. */
export interface Unavailable {
  readonly error: string;
  readonly isPending?: true;
}
