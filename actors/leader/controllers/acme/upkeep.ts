// Keeps what all certificates share: the account's key, Traefik's routes, and the records that still count.

import { sha256 } from '@noble/hashes/sha2.js';
import { encodeBase64url } from '../../../../cluster/api/access/base64url.ts';
import { newKeyPair } from '../../../../cluster/api/certificates/key-pair.ts';
import { objectKey } from '../../../../cluster/ids.ts';
import { acmeLimits } from '../../../../cluster/limits/acme.ts';
import { acmeAccounts, acmeCertificates, acmeOrders } from '../../../../cluster/objects/network/acme.ts';
import type { AcmeAccount, AcmeOrder } from '../../../../cluster/objects/network/acme.ts';
import { hostsOf, ingressNames, wildcardOver } from '../../../../cluster/objects/network/ingress.ts';
import { hasGuard } from '../../../../cluster/objects/network/site.ts';
import { createOp, deleteOp, newborn, resources, updateOp } from '../../../../cluster/objects/objects.ts';
import type { ConfigMap, KubeObject } from '../../../../cluster/objects/types.ts';
import { acmeAccountKey, acmeSettingsOf, standingOf } from '../../../../cluster/state/ingress/acme.ts';
import type { WantedCertificate } from '../../../../cluster/state/ingress/acme.ts';
import { domainsIn } from '../../../../cluster/state/ingress/domains.ts';
import { servedIngresses } from '../../../../cluster/state/ingress/ingress.ts';
import { get, list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Op } from '../../../../cluster/state/types.ts';
import { activeZone } from '../../../../cluster/state/ingress/zone.ts';
import type { ReconcileContext, Reconciliation } from '../controller.ts';
import { obsoleteAtMs } from './budget.ts';
import { legoAccountOps } from './lego.ts';
import { traefikRoutes } from './routes.ts';

export const routesKey = objectKey(resources.configMaps, ingressNames.namespace, ingressNames.routes);

type Wanted = ReadonlyMap<string, WantedCertificate>;

export function upkeep(state: State, wanted: Wanted, context: ReconcileContext): Reconciliation {
  const orders = list<AcmeOrder>(state, acmeOrders),
    isOn = acmeSettingsOf(state) !== null;
  const obsolete = [
    ...orders.filter((order) => obsoleteAtMs(order) <= context.nowWallMs).map((order) => deleteOp(acmeOrders, order)),
    ...list(state, acmeCertificates)
      .filter(({ metadata }) => !wanted.has(metadata.name))
      .map((record) => deleteOp(acmeCertificates, record)),
  ];
  const account = get<AcmeAccount>(state, acmeAccountKey);
  const ops = [
    ...(isOn && account === null ? [createOp(acmeAccounts, newAccount(context))] : []),
    ...(account !== null && activeZone(state) !== null ? legoAccountOps(state, account, context) : []),
    ...routeOps(state, isOn ? [...wanted.values()] : []),
    ...obsolete.slice(0, acmeLimits.ordersOfKind.max),
  ];
  return { steps: ops.map((op) => ({ ops: [op] })), ...(orders.length > 0 && { requeueAfterMs: acmeLimits.lookMs }) };
}

function newAccount({ newUid, nowWallMs }: ReconcileContext): AcmeAccount {
  const { pem, publicKey } = newKeyPair(newUid);
  // RFC 7638. The public key ends with the two coordinates of its point.
  const [x, y] = [publicKey.slice(-64, -32), publicKey.slice(-32)].map(encodeBase64url);
  const thumbprint = encodeBase64url(
    sha256(new TextEncoder().encode(JSON.stringify({ crv: 'P-256', kty: 'EC', x, y }))),
  );
  const account = {
    apiVersion: 'v1',
    kind: 'AcmeAccount',
    metadata: { name: 'account' },
    key: pem,
    thumbprint,
    orders: 0,
  };
  return newborn(account, { uid: newUid(), nowWallMs });
}

/** `shoal ingress enable` makes the ConfigMap, so that it is there when Traefik starts. */
function routeOps(state: State, wanted: readonly WantedCertificate[]): readonly Op[] {
  const stored = get<ConfigMap>(state, routesKey);
  if (stored === null) return [];
  const served = wanted.filter(({ refusal }) => refusal === null);
  // A browser's warning about the certificate is better than a password that crosses the network in the clear.
  const guarded = new Set(
    servedIngresses(state)
      .filter(asksForCredentials)
      .flatMap((ingress) => hostsOf(ingress)),
  );
  const redirected = served.flatMap((each) => {
    const { secret, held } = standingOf(state, each);
    const isCertified = (name: string): boolean => secret !== null && (held?.names.includes(name) ?? true);
    return each.names.filter((name) => isCertified(name) || guarded.has(name));
  });
  const hasWildcard = redirected.some((name) => name.startsWith('*'));
  const plain = [...(hasWildcard ? domainsIn(state).values() : [])]
    .flatMap(({ host, secrets }) => (secrets.length === 0 && redirected.includes(wildcardOver(host)) ? host : []))
    .slice(0, acmeLimits.namesMax);
  const routes = traefikRoutes({ asking: served.flatMap(({ names }) => names), redirected, plain });
  if (stored.data?.['routes.yaml'] === routes) return [];
  return [updateOp(resources.configMaps, stored, { ...stored, data: { 'routes.yaml': routes } })];
}

export const asksForCredentials = (ingress: KubeObject | null): boolean =>
  ingress !== null && (hasGuard(ingress, 'password') || hasGuard(ingress, 'sign-in'));
