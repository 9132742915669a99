// Ends a rotation of the cluster's keys when its grace period is over, and starts one before the CA expires.

import { authorityKey, peerSecrets } from '../../../cluster/api/access/authority.ts';
import { newTrust, trustSecretKey } from '../../../cluster/api/aggregation/trust.ts';
import { announceAuthority, beginRotation, endRotation } from '../../../cluster/api/certificates/rotation.ts';
import { rotationIn, storedAuthority, trustIn } from '../../../cluster/api/certificates/trust.ts';
import type { Rotation } from '../../../cluster/api/certificates/trust.ts';
import { tokenFromSecret } from '../../../cluster/join.ts';
import { certificateLimits } from '../../../cluster/limits/certificates.ts';
import { deleteOp, resources, updateOp } from '../../../cluster/objects/objects.ts';
import { parseTime } from '../../../cluster/objects/values/time.ts';
import type { Secret } from '../../../cluster/objects/types.ts';
import { get, list } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import { nothing } from './controller.ts';
import type { ControllerDefinition, ReconcileContext, Reconciliation } from './controller.ts';
import { workerTokenIn } from '../../../cluster/workers/tokens.ts';

export const keyRotationController: ControllerDefinition = {
  name: 'key-rotation',
  component: 'key-rotation-controller',
  keysOf: (_, { key }) => (key === authorityKey ? [key] : []),
  allKeys: (state) => (trustIn(state) === null ? [] : [authorityKey]),
  reconcile,
};

function reconcile(state: State, _: string, context: ReconcileContext): Reconciliation {
  const { authorityRenewalMs, rotationCheckMs } = certificateLimits;
  const { nowWallMs } = context,
    trust = trustIn(state),
    rotation = rotationIn(state);
  if (trust === null) return nothing;
  const dueMs = rotation === null ? trust.expiresAtMs - authorityRenewalMs : (parseTime(rotation.endsAt) ?? 0);
  if (nowWallMs < dueMs) return { steps: [], requeueAfterMs: Math.min(rotationCheckMs, dueMs - nowWallMs) };
  return rotation === null ? begin(state, trust.expiresAtMs, context) : end(state, rotation, context);
}

function begin(state: State, expiresAtMs: number, { nowWallMs, newUid }: ReconcileContext): Reconciliation {
  const { announcementAgeMsMax, announcementLeadMs, expiryWarningMs, rotationCheckMs } = certificateLimits;
  const announced = storedAuthority(state)?.upcoming,
    ageMs = nowWallMs - (parseTime(announced?.announcedAt ?? '') ?? -Infinity);
  const isUsable = Math.abs(ageMs) <= announcementAgeMsMax;
  if (isUsable && ageMs < announcementLeadMs) return { steps: [], requeueAfterMs: announcementLeadMs - ageMs };
  const announcement = isUsable ? null : announceAuthority(state, { draw: newUid, nowWallMs });
  if (announcement !== null) return { steps: [{ ops: [announcement.op] }], requeueAfterMs: announcementLeadMs };
  // The old CA is trusted until it expires. The lower bound keeps a clock that jumps ahead from revoking it.
  const endsAtMs = Math.max(expiresAtMs, nowWallMs + expiryWarningMs);
  const ops = beginRotation(state, { draw: newUid, nowWallMs, endsAtMs, announced });
  return { steps: ops === null ? [] : [{ ops }], requeueAfterMs: rotationCheckMs };
}

function end(state: State, { frontProxy }: Rotation, { newUid, nowWallMs }: ReconcileContext): Reconciliation {
  // Whoever held the old keys could read the join tokens, and a join token leads to the new keys.
  const revocations = list<Secret>(state, resources.secrets, 'kube-system')
    .filter((secret) => (tokenFromSecret(secret) ?? workerTokenIn(secret)) !== null)
    .map((secret) => deleteOp(resources.secrets, secret));
  const ops = revocations.slice(0, certificateLimits.tokenRevocationsMax);
  if (ops.length < revocations.length) return { steps: [{ ops }], requeueAfterMs: 0 };
  const proxy = get<Secret>(state, trustSecretKey);
  if (proxy !== null) {
    ops.push(updateOp(peerSecrets, proxy, { ...proxy, data: newTrust(state, newUid, nowWallMs, frontProxy).encoded }));
  }
  return { steps: [{ ops: [...ops, ...endRotation(state)] }] };
}
