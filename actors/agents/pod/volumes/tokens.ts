// The ServiceAccount tokens of one pod. The node signs them from its own state, so they rotate without a quorum.

import { keyRingOf } from '../../../../cluster/api/access/keys.ts';
import { signPodToken } from '../../../../cluster/api/verbs/tokenrequest.ts';
import { volumeLimits } from '../../../../cluster/limits/volumes.ts';
import { accountKey, accountName, wantsToken } from '../../../../cluster/objects/service-account.ts';
import type { ServiceAccount } from '../../../../cluster/objects/service-account.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import { defaultTokenSeconds, isApiAccessVolume } from '../../../../cluster/objects/volumes.ts';
import type { TokenProjection, Volume } from '../../../../cluster/objects/volumes.ts';
import { get } from '../../../../cluster/state/query.ts';
import type { PeerServices } from '../../../services.ts';
import type { Unavailable } from '../../../../cluster/api/resources/volume-types/volume-type.ts';

export type TokenSource = (pod: Pod, volume: Volume, projection: TokenProjection) => string | null | Unavailable;

interface Issued {
  readonly token: string;
  readonly wallMs: number;
  readonly accountUid: string;
  readonly keyId: string;
}

export function createTokenSource(services: PeerServices, warn: (reason: string, message: string) => void): TokenSource {
  const issued = new Map<string, Issued>();

  return (pod, volume, { audience = '', expirationSeconds = defaultTokenSeconds }) => {
    const state = services.state();
    const key = keyRingOf(state)?.signing;
    if (key === undefined) {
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
    const last = issued.get(id);
    const wallMs = services.wallMs();
    const accountUid = account.metadata.uid;
    if (last?.accountUid === accountUid && last.keyId === key.kid && isFresh(wallMs - last.wallMs, expirationSeconds)) {
      return last.token;
    }
    const token = signPodToken(state, { pod, account, audience, expirationSeconds, key },
      { nowWallMs: wallMs, uid: () => services.newUid() });
    issued.set(id, { token, wallMs, accountUid, keyId: key.kid });
    return token;
  };
}

/** Admission can't honour automountServiceAccountToken of an account that is created after its pod. */
const optedOutAfterAdmission = (pod: Pod, account: ServiceAccount): boolean =>
  !wantsToken(pod, account) && account.metadata.creationTimestamp >= pod.metadata.creationTimestamp;

/** A negative age means that the clock was set back, which makes the token not yet valid. */
function isFresh(ageMs: number, lifetimeSeconds: number): boolean {
  const renewalMs = lifetimeSeconds * 1000 * volumeLimits.tokenRenewalShare;
  return ageMs >= 0 && ageMs < Math.min(renewalMs, volumeLimits.tokenAgeMsMax);
}
