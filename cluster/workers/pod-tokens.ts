// Which ServiceAccount tokens a worker may ask for on behalf of one of its pods.

import { csiVolumeOf } from '../objects/kinds/csi.ts';
import type { Pod } from '../objects/types.ts';
import { defaultTokenSeconds } from '../objects/volumes.ts';
import type { TokenRequest } from '../protocol/workers.ts';
import { boundVolumesOf, driverSpecOf } from '../state/volumes/csi.ts';
import type { State } from '../state/state.ts';

/**
 * Whether a worker may ask for this token. Only those that the pod's volumes or their CSI drivers name count, so that
 * it can't mint tokens for other audiences or lifetimes.
 */
export function mayRequestToken(state: State, pod: Pod, { audience, expirationSeconds }: TokenRequest): boolean {
  const { volumes = [] } = pod.spec;
  const projected = volumes
    .flatMap((volume) => volume.projected?.sources ?? [])
    .flatMap(({ serviceAccountToken }) => serviceAccountToken ?? []);
  const ofDrivers = [...volumes.map(({ csi }) => csi), ...boundVolumesOf(state, pod).map(csiVolumeOf)].flatMap(
    (source) => (source ? (driverSpecOf(state, source.driver).tokenRequests ?? []) : []),
  );
  return [...projected, ...ofDrivers].some(
    (token) =>
      (token.audience ?? '') === audience && (token.expirationSeconds ?? defaultTokenSeconds) === expirationSeconds,
  );
}
