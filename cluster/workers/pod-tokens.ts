// Which ServiceAccount tokens a worker may ask for on behalf of one of its pods.

import type { Pod } from '../objects/types.ts';
import { defaultTokenSeconds } from '../objects/volumes.ts';
import type { TokenRequest } from '../protocol/workers.ts';

/** Only those that the pod's volumes name, so that a worker can't mint tokens for other audiences or lifetimes. */
export function mayRequestToken(pod: Pod, { audience, expirationSeconds }: TokenRequest): boolean {
  return (pod.spec.volumes ?? []).flatMap(({ projected }) => projected?.sources ?? []).some(({ serviceAccountToken: token }) =>
    token !== undefined && (token.audience ?? '') === audience && (token.expirationSeconds ?? defaultTokenSeconds) === expirationSeconds);
}
