// Makes what aggregated APIs know the cluster's peers by, renews it in time, and tells of it in the ConfigMap
// `extension-apiserver-authentication`, where their servers look for it.
// Source: Kubernetes, clusterauthenticationtrust.
// What always holds: what somebody deletes or changes of it comes back; nothing is told that is not there.

import { authorityIn, authorityKey, peerSecrets } from '../../../cluster/api/access/authority.ts';
import {
  newTrust, renewalMsOf, trustData, trustFields, trustHome, trustMapName, trustSecretKey, trustSecretName,
} from '../../../cluster/api/aggregation/trust.ts';
import { caBundle, joinPem, rotationIn } from '../../../cluster/api/certificates/trust.ts';
import { createOp, newborn, resources, updateOp } from '../../../cluster/objects/objects.ts';
import type { ConfigMap, KubeObject, Secret } from '../../../cluster/objects/types.ts';
import { sameContent } from '../../../cluster/canonical.ts';
import { objectKey } from '../../../cluster/ids.ts';
import type { ResourceName } from '../../../cluster/ids.ts';
import { get } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import type { Op } from '../../../cluster/state/types.ts';
import { nothing } from './controller.ts';
import type { ControllerDefinition, ReconcileContext, Reconciliation } from './controller.ts';

const theKey = 'aggregation/trust';
const home = objectKey(resources.namespaces, '', trustHome);
const mapKey = objectKey(resources.configMaps, trustHome, trustMapName);
/** Secrets in which the private keys of both authorities lay at first, for whoever may read Secrets. */
const readableOnce = ['shoal-ca', 'shoal-front-proxy'];
const concerned: readonly string[] = [authorityKey, trustSecretKey, mapKey];
/** Longer than that nobody waits for the renewal. */
const lookMs = 24 * 3_600_000;

export const trustController: ControllerDefinition = {
  name: 'trust',
  component: 'cluster-authentication-trust-controller',
  keysOf: (_, { key, type }) => concerned.includes(key) || (key === home && type === 'ADDED') ? [theKey] : [],
  allKeys: () => [theKey],
  reconcile: publish,
};

function publish(state: State, _: string, context: ReconcileContext): Reconciliation {
  const authority = authorityIn(state), { nowWallMs } = context;
  if (authority === null || get(state, home) === null) return nothing;
  const ops: Op[] = [], renewalMs = renewalMsOf(state);
  let fields = trustFields(state);
  if (renewalMs === null || renewalMs <= nowWallMs) {
    const data = newTrust(state, context.newUid, nowWallMs);
    fields = data.fields;
    const secret = { apiVersion: 'v1', kind: 'Secret', type: 'Opaque', data: data.encoded };
    ops.push(written(state, peerSecrets, '', trustSecretName, secret as Partial<Secret>, context));
  }
  const next = rotationIn(state)?.frontProxy.cert;
  if (next !== undefined) fields = { ...fields, 'ca.crt': joinPem([fields['ca.crt'] ?? '', next]) };
  const data = trustData(fields, { ...authority, cert: caBundle(state) }), map = get<ConfigMap>(state, mapKey);
  if (map === null || !sameContent(map.data ?? {}, data)) {
    ops.push(written(state, resources.configMaps, trustHome, trustMapName,
      { apiVersion: 'v1', kind: 'ConfigMap', data } as Partial<ConfigMap>, context));
  }
  for (const name of readableOnce) {
    const key = objectKey(resources.secrets, trustHome, name);
    if (get(state, key) !== null) ops.push({ op: 'delete', key });
  }
  if (ops.length > 0) return { steps: [{ ops }] };
  return { steps: [], requeueAfterMs: Math.min(lookMs, (renewalMs ?? nowWallMs) - nowWallMs) };
}

function written(
  state: State, resource: ResourceName, namespace: string, name: string, content: Partial<KubeObject>,
  context: ReconcileContext,
): Op {
  const stored = get<KubeObject>(state, objectKey(resource, namespace, name));
  if (stored !== null) return updateOp(resource, stored, { ...stored, ...content });
  const { newUid, nowWallMs } = context;
  const made = { ...content, metadata: { name, ...namespace === '' ? {} : { namespace } } };
  return createOp(resource, newborn(made as KubeObject, { uid: newUid(), nowWallMs }));
}
