// The ServiceAccount tokens of one pod. A member signs them from its own state, so they rotate without a quorum.
// A worker has them signed by a member.

import { keyRingOf, tokenKeysKey } from '../../../../cluster/api/access/keys.ts';
import { signPodToken } from '../../../../cluster/api/access/token-claims.ts';
import { volumeLimits } from '../../../../cluster/limits/volumes.ts';
import { accountKey, accountName, wantsToken } from '../../../../cluster/objects/kinds/service-account.ts';
import type { ServiceAccount } from '../../../../cluster/objects/kinds/service-account.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import { defaultTokenSeconds, isApiAccessVolume } from '../../../../cluster/objects/volumes.ts';
import type { TokenProjection, Volume } from '../../../../cluster/objects/volumes.ts';
import { get } from '../../../../cluster/state/query.ts';
import type { PeerServices } from '../../../core/services.ts';
import type { Unavailable } from '../../../../cluster/api/resources/volume-types/volume-type.ts';
import { keyOf, resources } from '../../../../cluster/objects/objects.ts';
import type { TokenRequest } from '../../../../cluster/protocol/workers.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { PublicTokenKeys } from '../../../../cluster/workers/keys.ts';

export type TokenSource = (pod: Pod, volume: Volume, projection: TokenProjection) => string | null | Unavailable;

interface Issued {
  readonly token: string;
  readonly wallMs: number;
  readonly accountUid: string;
  readonly keyId: string;
}

export function createTokenSource(
  services: PeerServices,
  warn: (reason: string, message: string) => void,
): TokenSource {
  const issued = new Map<string, Issued>();

  return (pod, volume, { audience = '', expirationSeconds = defaultTokenSeconds }) => {
    const state = services.state();
    const keyId = signingKeyIdOf(state);
    if (keyId === undefined) {
      warn('MissingTokenKeys', 'this cluster has no signing keys, so the pod has no token');
      return null;
    }
    const account = get<ServiceAccount>(state, accountKey(pod));
    if (account === null) {
      const missing = `serviceaccount "${accountName(pod)}" not found`;
      // A controller is about to create `default`. Another account may never exist, and the pod may not need it.
      if (!isApiAccessVolume(volume) || accountName(pod) === 'default') {
        return { error: `failed to fetch token: ${missing}` };
      }
      warn('MissingServiceAccount', `${missing}; the pod has no token until you create it`);
      return null;
    }
    if (isApiAccessVolume(volume) && optedOutAfterAdmission(pod, account)) return null;

    const id = `${expirationSeconds} ${audience}`;
    const last = issued.get(id),
      key = keyRingOf(state)?.signing;
    const wallMs = services.wallMs();
    const accountUid = account.metadata.uid;
    if (key === undefined) {
      const request = {
        pod: keyOf(resources.pods, pod),
        podUid: pod.metadata.uid,
        audience,
        expirationSeconds,
        askedWallMs: wallMs,
      };
      return fromMember(services, request, accountUid, keyId);
    }
    if (last?.accountUid === accountUid && last.keyId === key.kid && isFresh(wallMs - last.wallMs, expirationSeconds)) {
      return last.token;
    }
    const token = signPodToken(
      state,
      { pod, account, audience, expirationSeconds, key },
      { nowWallMs: wallMs, uid: () => services.newUid() },
    );
    issued.set(id, { token, wallMs, accountUid, keyId: key.kid });
    return token;
  };
}

export const signingKeyIdOf = (state: State): string | undefined =>
  keyRingOf(state)?.signing.kid ?? get<PublicTokenKeys>(state, tokenKeysKey)?.signingKeyId;

/** A token that is due for renewal stays in use until the next one has come. */
function fromMember(
  { signedTokens }: PeerServices,
  request: TokenRequest,
  accountUid: string,
  keyId: string,
): string | Unavailable {
  const held = signedTokens?.held(request),
    isUsable = held?.accountUid === accountUid;
  if (isUsable && held.keyId === keyId && isFresh(request.askedWallMs - held.askedWallMs, request.expirationSeconds))
    return held.token;
  const problem = signedTokens?.request(request) ?? null;
  if (isUsable) return held.token;
  return problem === null
    ? { error: 'waiting for a member to sign the token', isPending: true }
    : { error: `failed to fetch token: ${problem}` };
}

/** Admission can't honour automountServiceAccountToken of an account that is created after its pod. */
const optedOutAfterAdmission = (pod: Pod, account: ServiceAccount): boolean =>
  !wantsToken(pod, account) && account.metadata.creationTimestamp >= pod.metadata.creationTimestamp;

/** A negative age means that the clock was set back, which makes the token not yet valid. */
function isFresh(ageMs: number, lifetimeSeconds: number): boolean {
  const renewalMs = lifetimeSeconds * 1000 * volumeLimits.tokenRenewalShare;
  return ageMs >= 0 && ageMs < Math.min(renewalMs, volumeLimits.tokenAgeMsMax);
}
