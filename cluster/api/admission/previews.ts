// Previews: the limits that a quota can't express. As in a confined namespace they bind whoever writes, since the holder
// can make controllers write too. Only the network's boundary may be edited, by whoever may change the Namespace.

import { previewLimits } from '../../limits/previews.ts';
import { at, fieldsOf, listAt, numberAt, textsAt } from '../../objects/fields.ts';
import { keepVolumeAnnotation } from '../../objects/kinds/kept-volumes.ts';
import { boundaryOf, networkPolicies } from '../../objects/kinds/network-policy.ts';
import { classKey, classNameOf, storage } from '../../objects/kinds/storage.ts';
import { hostsOf, ingresses } from '../../objects/network/ingress.ts';
import { routeResources } from '../../objects/network/gateway.ts';
import { asIngress } from '../../objects/network/gateway-route.ts';
import { controllerOf, resources } from '../../objects/objects.ts';
import { parseQuantity } from '../../objects/quantity.ts';
import { allowsHost, previewOf } from '../../objects/records/previews.ts';
import type { Preview } from '../../objects/records/previews.ts';
import type { KubeObject, Pod } from '../../objects/types.ts';
import { bytesText } from '../../objects/values/amounts.ts';
import type { Problem } from '../../protocol/status.ts';
import { isDisposable, namespaceNamed, previewNamespaces } from '../../state/projects/previews.ts';
import { get, list } from '../../state/query.ts';
import type { State } from '../../state/state.ts';
import { overflowOf } from '../../state/volumes/enforced-sizes.ts';
import { authorize } from '../access/authorize.ts';
import { denied } from '../policy/attributes.ts';
import type { Admission } from '../policy/attributes.ts';
import type { PersistentVolumeClaim, StorageClass } from '../../objects/kinds/storage.ts';
import { isDeleting } from '../../objects/finalizers.ts';
import { namespaceBytes, stateLimit } from '../../state/capacity.ts';
import { chargeOf } from '../../state/memory/charge.ts';
import { gatewaySetupOf } from '../../state/ingress/gateway-routes.ts';
import { ingressesAndRoutes } from '../../state/ingress/ingress.ts';

export function checkPreview(write: Admission): Problem | null {
  const { state, route } = write.writing;
  const namespace = namespaceNamed(state, route.namespace);
  const preview = previewOf(namespace);
  if (preview === null || route.subresource === 'status') return null;
  const isClosing = namespace?.metadata.deletionTimestamp !== undefined;
  const refusal =
    finalizerRefusal(write) ??
    sizeRefusal(write) ??
    (route.resourceName === networkPolicies ? boundaryRefusal(write, isClosing) : refusalOf(write, preview));
  return refusal === null ? null : denied(write, `${preview.name} is a preview, so ${refusal}`);
}

export function checkVolumeSizes(write: Admission): Problem | null {
  const { state, route } = write.writing;
  if (route.resourceName !== resources.pods || route.subresource !== '' || write.operation !== 'CREATE') return null;
  const overflow = overflowOf(state, route.namespace, write.object as Pod);
  return overflow === null ? null : denied(write, overflow);
}

function refusalOf(write: Admission, preview: Preview): string | null {
  const { object, writing } = write;
  if (object === null) return null;
  switch (writing.route.resourceName) {
    case ingresses:
      return hostRefusal(writing.state, object, write.old, preview);
    case resources.pods:
      return podRefusal(object);
    case resources.services:
      return textsAt(object, 'spec.externalIPs').length > 0 ? "it can't have external IPs; use a domain" : null;
    case storage.claims:
      return mayChangeNamespace(write) ? null : claimRefusal(write, object as PersistentVolumeClaim);
    default:
      return routeResources.includes(writing.route.resourceName) ? routeRefusal(write, object, preview) : null;
  }
}

function routeRefusal({ writing: { state }, old }: Admission, object: KubeObject, preview: Preview): string | null {
  const setup = gatewaySetupOf(state);
  const route = asIngress(object, setup);
  return route && hostRefusal(state, route, old && asIngress(old, setup), preview);
}

/** A volume that outlasts its claim would no longer count against the quota. */
function claimRefusal({ writing: { state, route }, old }: Admission, claim: PersistentVolumeClaim): string | null {
  const isKept = (each: KubeObject | null): boolean => each?.metadata.annotations?.[keepVolumeAnnotation] === 'true';
  if (isKept(claim) && !isKept(old) && isDisposable(state, route.namespace))
    return "its volumes can't be kept after their deletion, unless an administrator keeps the preview";
  const className = classNameOf(claim);
  const isNewClass = old === null || classNameOf(old as PersistentVolumeClaim) !== className;
  return isNewClass && get<StorageClass>(state, classKey(className))?.reclaimPolicy === 'Retain'
    ? `it can't use the storage class ${className}, which keeps deleted volumes; choose another`
    : null;
}

function sizeRefusal({ writing: { state, route }, object, old }: Admission): string | null {
  // An eviction or a token isn't stored, and deleting must always work.
  if (object === null || (old === null && route.subresource !== '') || isFinalizing(old, object)) return null;
  const added = chargeOf(route.resourceName, object) - chargeOf(route.resourceName, old);
  if (added <= 0) return null;
  const { stateBytesMax, stateShare } = previewLimits;
  if (namespaceBytes(state, route.namespace) + added > stateBytesMax)
    return `its objects may take at most ${bytesText(stateBytesMax)}; delete some, such as ConfigMaps or Secrets`;
  // Other previews must not keep a lost pod from being replaced.
  if (route.resourceName === resources.pods && controllerOf(object) !== null) return null;
  const total = previewNamespaces(state).reduce(
    (sum, { metadata }) => sum + namespaceBytes(state, metadata.name),
    added,
  );
  const totalMax = (stateLimit(state) ?? Infinity) * stateShare;
  return total > totalMax
    ? `its objects and those of all other previews may take at most ${bytesText(totalMax)}; close one`
    : null;
}

const isFinalizing = (old: KubeObject | null, { metadata }: KubeObject): boolean =>
  old !== null && isDeleting(old) && (metadata.finalizers?.length ?? 0) < (old.metadata.finalizers?.length ?? 0);

/** Shoal's controllers remove these. Any other would hold up the expiry. */
const ownFinalizers = [
  'foregroundDeletion',
  'orphan',
  'batch.kubernetes.io/job-tracking',
  'kubernetes.io/pvc-protection',
];

function finalizerRefusal(write: Admission): string | null {
  const allowed = [...ownFinalizers, ...(write.old?.metadata.finalizers ?? [])];
  const added = write.object?.metadata?.finalizers?.find((name) => !allowed.includes(name));
  return added === undefined || mayChangeNamespace(write)
    ? null
    : `only an administrator can add the finalizer ${added}`;
}

function boundaryRefusal(write: Admission, isClosing: boolean): string | null {
  const isBoundary = [write.object, write.old].some((policy) => policy !== null && boundaryOf(policy) === 'preview');
  // The namespace's controller deletes it once the pods are gone.
  const isEmptied = isClosing && list(write.writing.state, resources.pods, write.writing.route.namespace).length === 0;
  return isBoundary && !isEmptied && !mayChangeNamespace(write)
    ? 'only an administrator can change its boundary'
    : null;
}

function hostRefusal(state: State, ingress: KubeObject, old: KubeObject | null, preview: Preview): string | null {
  const added = hostsOf(ingress).filter((host) => old === null || !hostsOf(old).includes(host));
  const foreign = added.find((host) => !allowsHost(preview, host));
  if (foreign !== undefined)
    return preview.domains.length === 0
      ? `it can't serve ${foreign}: its grant has no domains`
      : `it can't serve ${foreign}; choose a name that fits ${preview.domains.join(' or ')}`;
  const others = ingressesAndRoutes(state, preview.name).filter(
    ({ kind, metadata }) => kind !== ingress.kind || metadata.name !== ingress.metadata.name,
  );
  const hosts = new Set([...others, ingress].flatMap(hostsOf));
  const { hostsMax } = previewLimits;
  return added.length > 0 && hosts.size > hostsMax ? `it can serve at most ${hostsMax} hosts` : null;
}

function podRefusal(pod: KubeObject): string | null {
  if ((numberAt(pod, 'spec.priority') ?? 0) > 0) return "its pods can't have a priority above that of other projects";
  const { graceSecondsMax } = previewLimits;
  if ((numberAt(pod, 'spec.terminationGracePeriodSeconds') ?? 0) > graceSecondsMax)
    return `its pods get at most ${graceSecondsMax} s to stop`;
  const limits = [at(pod, 'spec'), ...listAt(pod, 'spec.containers'), ...listAt(pod, 'spec.initContainers')].flatMap(
    (holder) => Object.entries(fieldsOf(at(holder, 'resources.limits'))),
  );
  // A quota charges nothing for a limit of 0, and a node takes it for no limit.
  const [unlimited] = limits.find(([, amount]) => parseQuantity(String(amount))?.nano === 0n) ?? [];
  return unlimited === undefined ? null : `a limit of ${unlimited} must be above 0`;
}

export function mayChangeNamespace({ writing: { request, state, route } }: Admission): boolean {
  const { namespace } = route;
  const access = { verb: 'update', group: '', version: 'v1', resource: 'namespaces', subresource: '' };
  return request.user !== null && authorize({ ...access, namespace, name: namespace }, request.user, state).allowed;
}
