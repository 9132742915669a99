// Traefik stops reading an Ingress's `spec.tls` at the first Secret that is missing or empty, so a new domain would take
// the certificates from those listed after it. This controller gives Traefik a second way to each certificate: a copy
// in its own namespace, named by an Ingress without routes. Users' Ingresses stay as they were written.

import { sha256 } from '@noble/hashes/sha2.js';
import { bytesToHex, utf8ToBytes } from '@noble/hashes/utils.js';
import { sameContent } from '../../../../cluster/canonical.ts';
import { objectKey, splitKey } from '../../../../cluster/ids.ts';
import { domainLimits } from '../../../../cluster/limits/domains.ts';
import { memoize } from '../../../../cluster/memoize.ts';
import { tlsEntriesOf } from '../../../../cluster/objects/network/acme.ts';
import { copyAnnotation, ingresses, ingressNames } from '../../../../cluster/objects/network/ingress.ts';
import { createOp, deleteOp, newborn, resources, updateOp } from '../../../../cluster/objects/objects.ts';
import type { Birth } from '../../../../cluster/objects/objects.ts';
import type { KubeObject, Secret } from '../../../../cluster/objects/types.ts';
import { createSubset, orMalformed } from '../../../../cluster/state/grouping.ts';
import { ingressClassKey, isListOfCopies, servedAmong } from '../../../../cluster/state/ingress/ingress.ts';
import { changedRoutes, changesGateways, gatewayRoutesIn } from '../../../../cluster/state/ingress/gateway-routes.ts';
import { get, list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Op } from '../../../../cluster/state/types.ts';
import { nothing } from '../controller.ts';
import type { ControllerDefinition, ReconcileContext, Reconciliation } from '../controller.ts';
import { unguarded } from '../culprits.ts';
import type { PerObject } from '../culprits.ts';

const { namespace, certificates: listName, proxy } = ingressNames;
const onlyKey = 'ingress/certificate-copies',
  copiesPerCommand = 20;

export const certificateCopiesController: ControllerDefinition = {
  name: 'certificate-copies',
  component: 'ingress-controller',
  keysOf(state, change) {
    const { key, type, object, previous } = change;
    if (changesGateways(state, change) || changedRoutes(state, change).some(hasTls)) return [onlyKey];
    const { resource } = splitKey(key);
    const matters =
      resource === resources.secrets
        ? [object, previous].some((each) => (each as Secret | null)?.data?.['tls.crt'] !== undefined)
        : resource === ingresses
          ? [object, previous ?? object].some(hasTls) &&
            (type !== 'MODIFIED' || object.metadata.generation !== previous?.metadata.generation)
          : key === ingressClassKey;
    return matters ? [onlyKey] : [];
  },
  allKeys: () => [onlyKey],
  startsIdle: (state) => get(state, ingressClassKey) === null,
  reconcile,
};

/** The list names only copies that exist: they are made before it grows, and deleted after it has shrunk. */
function reconcile(state: State, _: string, { newUid, nowWallMs, each = unguarded }: ReconcileContext): Reconciliation {
  const home = get(state, objectKey(resources.namespaces, '', namespace));
  if (home === null || home.metadata.deletionTimestamp !== undefined) return nothing;
  const birth = (): Birth => ({ uid: newUid(), nowWallMs });
  const wanted = originals(state, each);
  const writes = [...wanted].flatMap(([name, original]) => copyOps(state, name, original, birth));
  const unwanted = list(state, resources.secrets, namespace)
    .filter(({ metadata }) => metadata.annotations?.[copyAnnotation] !== undefined && !wanted.has(metadata.name))
    .filter(({ metadata }) => metadata.deletionTimestamp === undefined)
    .map((copy) => deleteOp(resources.secrets, copy));
  const ops = [writes, listOps(state, new Set(wanted.keys()), birth), unwanted].find(({ length }) => length > 0);
  return ops === undefined ? nothing : { steps: [{ ops: ops.slice(0, copiesPerCommand) }] };
}

const originOf = ({ metadata }: Secret): string => `${metadata.namespace}/${metadata.name}`;
const copyName = memoize((secret: Secret) => `copy-${bytesToHex(sha256(utf8ToBytes(originOf(secret)))).slice(0, 24)}`);

const hasTls = orMalformed((ingress: KubeObject) => tlsEntriesOf(ingress).length > 0);
const ingressesWithTls = createSubset(ingresses, (ingress) => hasTls(ingress) && !isListOfCopies(ingress));

/** By the name of the copy. */
function originals(state: State, each: PerObject): ReadonlyMap<string, Secret> {
  const found = servedAmong(state, [...ingressesWithTls(state).values(), ...gatewayRoutesIn(state).all]).flatMap(
    (ingress) =>
      (each.attempt(ingresses, ingress, () => tlsEntriesOf(ingress)) ?? []).flatMap(
        ({ secretName }) =>
          get<Secret>(state, objectKey(resources.secrets, ingress.metadata.namespace ?? '', secretName)) ?? [],
      ),
  );
  const isLoadable = ({ data: { 'tls.crt': crt = '', 'tls.key': key = '' } = {} }: Secret): boolean =>
    crt !== '' && key !== '' && crt.length + key.length <= domainLimits.copyCharsMax;
  const loadable = [...new Set(found)].filter(isLoadable).slice(0, domainLimits.copiesMax);
  return new Map(loadable.map((secret) => [copyName(secret), secret]));
}

function copyOps(state: State, name: string, original: Secret, birth: () => Birth): readonly Op[] {
  const data = { 'tls.crt': original.data?.['tls.crt'] ?? '', 'tls.key': original.data?.['tls.key'] ?? '' };
  const stored = get<Secret>(state, objectKey(resources.secrets, namespace, name));
  if (stored !== null) {
    return sameContent(stored.data, data) ? [] : [updateOp(resources.secrets, stored, { ...stored, data })];
  }
  const metadata = { namespace, name, annotations: { [copyAnnotation]: originOf(original) } };
  const copy = { apiVersion: 'v1', kind: 'Secret', type: 'kubernetes.io/tls', metadata, data };
  return [createOp(resources.secrets, newborn(copy, birth()))];
}

/** New copies go last, because Traefik may see the list before it sees them. */
function listOps(state: State, wanted: ReadonlySet<string>, birth: () => Birth): readonly Op[] {
  const stored = get(state, objectKey(ingresses, namespace, listName));
  const listed = stored === null ? [] : tlsEntriesOf(stored).map(({ secretName }) => secretName);
  const names = [...new Set([...listed.filter((name) => wanted.has(name)), ...wanted])];
  if (names.join() === listed.join()) return [];
  const spec = { ingressClassName: proxy, tls: names.map((secretName) => ({ secretName })), rules: [{}] };
  if (stored !== null) {
    const next = {
      ...stored,
      metadata: { ...stored.metadata, generation: (stored.metadata.generation ?? 0) + 1 },
      spec,
    };
    return [names.length === 0 ? deleteOp(ingresses, stored) : updateOp(ingresses, stored, next)];
  }
  const metadata = { namespace, name: listName, generation: 1, annotations: { [copyAnnotation]: 'all' } };
  const ingress = { apiVersion: 'networking.k8s.io/v1', kind: 'Ingress', metadata, spec, status: { loadBalancer: {} } };
  return [createOp(ingresses, newborn(ingress, birth()))];
}
