// Decides which objects of a namespace come back from a backup, and as what. Under another name they are a copy, which
// must not act as the original: nothing in it runs, it takes no domain or address, and it connects to nothing outside.

import { registryOf } from '../../../cluster/api/routing/registry.ts';
import { sameContent } from '../../../cluster/canonical.ts';
import { objectKey, splitKey } from '../../../cluster/ids.ts';
import { at, listAt, textAt, withAt, withoutAt } from '../../../cluster/objects/fields.ts';
import { controllerOf, resources } from '../../../cluster/objects/objects.ts';
import { isActive } from '../../../cluster/objects/kinds/pod-state.ts';
import type { KubeObject, Pod, Service } from '../../../cluster/objects/types.ts';
import { taskLabel } from '../../../cluster/objects/records/backups/volume-task.ts';
import { suspendedKey } from '../../../cluster/objects/records/projects/servers.ts';
import { writesDns } from '../../../cluster/objects/network/zone.ts';
import { isClosingPolicy } from '../../../cluster/objects/network/closed-namespace.ts';
import { usesKeptTransport } from '../../../cluster/objects/network/kept-connections.ts';
import { get, objectsInNamespace } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import { restoredPod } from '../../../cluster/backup/restored-pods.ts';
import { manager } from '../deploy/translate/context.ts';
import { shoalKey, withRestoredKeys } from '../../../cluster/objects/keys.ts';
import { apartOnNode, withNamespaceRenamed } from '../deploy/translate/copies.ts';
import { isStoredRecord } from '../deploy/variables/stored.ts';
import { copyBoundaryFor } from './copy-boundary.ts';

export interface RestoredObject {
  /** As the backup has it. */
  readonly saved: KubeObject;
  /** What to create. It has no owners yet, since they get new uids. */
  readonly object: KubeObject;
  /** The API path of its collection. */
  readonly path: string;
}

export interface NamespaceObjects {
  /** In the order of creation. Claims are not among them, and belong before the first that `needsClaims`. */
  readonly objects: readonly RestoredObject[];
  /** What a copy doesn't get, as `Kind name`. */
  readonly leftOut: readonly string[];
  /** A copy's workloads that lose their node's network or ports, or the right to write to its folders. */
  readonly restricted: readonly string[];
}

/** On a namespace that a restore has created and not yet finished. It names the backup. */
export const restoringAnnotation = 'shoal.dev/restoring';

const scaled = ['Deployment', 'StatefulSet', 'ReplicaSet', 'ReplicationController'];
const workloads = [...scaled, 'DaemonSet', 'Job', 'CronJob', 'Pod'];
const routingGroups =
  /^(traefik\.io|traefik\.containo\.us|gateway\.networking\.k8s\.io|(acme\.)?cert-manager\.io|externaldns\.k8s\.io)\//;

const isBuiltIn = ({ apiVersion }: KubeObject): boolean => /^(v1$|[a-z]+\/|[^/]+\.k8s\.io\/)/.test(apiVersion);
const isWorkload = (object: KubeObject): boolean => isBuiltIn(object) && workloads.includes(object.kind);

/** The order of creation. */
function rank(object: KubeObject): number {
  // A quota refuses everything until it has counted.
  if (object.kind === 'ResourceQuota') return 3;
  // An operator may start pods for a custom resource.
  if (!isBuiltIn(object)) return 2;
  if (isWorkload(object)) return 1;
  // A token Secret is deleted while its account is missing.
  return object.kind === 'ServiceAccount' ? -1 : 0;
}

export const needsClaims = ({ object }: RestoredObject): boolean => rank(object) > 0;

export function namespaceObjects(state: State, source: string, target: string): NamespaceObjects {
  const all = objectsInNamespace(state, source)
    .filter(({ key }) => !splitKey(key).resource.startsWith('_shoal/'))
    .map(({ object }) => object);
  const operated = new Set(all.filter(isWorkload).map((each) => controllerOf(each)?.uid));
  const actsAsOriginal = (object: KubeObject): boolean =>
    object.kind === 'Ingress' ||
    isStoredRecord(object) ||
    routingGroups.test(object.apiVersion) ||
    (!isBuiltIn(object) && operated.has(object.metadata.uid));
  const isCopy = source !== target;
  const wanted = all
    .filter((object) => !isDerived(state, object) && !writesDns(object))
    .sort((a, b) => rank(a) - rank(b));
  const objects = [...(isCopy ? copyBoundaryFor(wanted) : []), ...wanted]
    .filter((object) => !(isCopy && actsAsOriginal(object)))
    .flatMap((saved): RestoredObject | [] => {
      const resource = registryOf(state).byGroupKind(saved.apiVersion, saved.kind);
      if (resource === null) return [];
      const root = resource.group === '' ? '/api/v1' : `/apis/${resource.group}/${resource.version}`;
      const object = withRestoredKeys(renewed(state, saved, target), isCopy ? 'copy' : 'original');
      return {
        saved,
        object: isCopy ? asCopy(object, source) : object,
        path: `${root}/namespaces/${target}/${resource.resource}`,
      };
    });
  const inCopy = (matches: (object: KubeObject) => boolean): string[] =>
    isCopy ? wanted.filter(matches).map(({ kind, metadata }) => `${kind} ${metadata.name}`) : [];
  return { objects, leftOut: inCopy(actsAsOriginal), restricted: inCopy((each) => !sameContent(offNode(each), each)) };
}

/** The cluster makes it again, or it is over and must not run twice. */
function isDerived(state: State, object: KubeObject): boolean {
  const { name, namespace = '', labels = {}, deletionTimestamp } = object.metadata;
  const owner = controllerOf(object);
  if (deletionTimestamp !== undefined || labels[taskLabel] !== undefined) return true;
  if (!isBuiltIn(object)) return false;
  if (namespace === 'default' && name === 'kubernetes' && /^(Service|Endpoint)/.test(object.kind)) return true;
  if (isWorkload(object) && workloads.includes(owner?.kind ?? '')) return true;
  switch (object.kind) {
    case 'Pod':
      return owner !== null || !isActive(object as Pod) || shoalKey('one-off') in labels;
    case 'Job':
      return listAt(object, 'status.conditions').some(
        (each) => ['Complete', 'Failed'].includes(textAt(each, 'type')) && textAt(each, 'status') === 'True',
      );
    case 'Endpoints':
      return (
        Object.keys(at(get(state, objectKey(resources.services, namespace, name)), 'spec.selector') ?? {}).length > 0
      );
    case 'EndpointSlice':
      return owner !== null;
    case 'ConfigMap':
      return name === 'kube-root-ca.crt';
    case 'NetworkPolicy':
      return isClosingPolicy(object);
    default:
      return ['Event', 'Lease', 'ControllerRevision', 'PersistentVolumeClaim'].includes(object.kind);
  }
}

function renewed(state: State, saved: KubeObject, namespace: string): KubeObject {
  const { name, labels, annotations } = saved.metadata;
  const base = saved.kind === 'Pod' && isBuiltIn(saved) ? (restoredPod(state, saved as Pod) ?? saved) : saved;
  const object = withAt(withoutAt(base, 'status'), 'metadata', { name, namespace, labels, annotations });
  if (textAt(object, 'type') === 'kubernetes.io/service-account-token')
    return withoutKeys(withoutAt(object, 'data'), 'metadata.annotations', /service-account\.uid$/);
  // A Traefik without this transport wouldn't serve the Service. A cluster that has it sets the annotation again.
  if (object.kind === 'Service' && usesKeptTransport(object as Service))
    return withoutKeys(object, 'metadata.annotations', /^traefik\..*\/service\.serverstransport$/);
  if (object.kind !== 'Job' || !isBuiltIn(object) || at(object, 'spec.manualSelector') === true) return object;
  const withoutUid = withoutKeys(withoutAt(object, 'spec.selector'), 'metadata.labels', /controller-uid$/);
  return withoutKeys(withoutUid, 'spec.template.metadata.labels', /controller-uid$/);
}

const offNode = (object: KubeObject): KubeObject => (isWorkload(object) ? apartOnNode(object) : object);

function asCopy(saved: KubeObject, source: string): KubeObject {
  const object = offNode(saved);
  if (!isBuiltIn(object)) return object;
  if (scaled.includes(object.kind)) {
    const replicas = String((at(object, 'spec.replicas') as number | undefined) ?? 1);
    return withKey(withAt(object, 'spec.replicas', 0), 'metadata.annotations', replicas);
  }
  switch (object.kind) {
    case 'Job':
    case 'CronJob':
      return withAt(object, 'spec.suspend', true);
    case 'DaemonSet':
      return withKey(object, 'spec.template.spec.nodeSelector', 'true');
    case 'Pod':
      return withAt(object, 'spec.schedulingGates', [
        ...listAt(object, 'spec.schedulingGates'),
        { name: suspendedKey },
      ]);
    case 'ConfigMap':
      // This record gives the namespace to a compose project, and the copy is a project of its own.
      return object.metadata.name === manager ? withAt(object, 'data.project', object.metadata.namespace) : object;
    case 'Service':
      return privateService(withoutAddresses(object));
    case 'NetworkPolicy':
      return withNamespaceRenamed(object, source, object.metadata.namespace ?? '');
    case 'RoleBinding': {
      const subjects = listAt(object, 'subjects').map((subject) =>
        textAt(subject, 'namespace') === source
          ? { ...(subject as object), namespace: object.metadata.namespace }
          : subject,
      );
      return withAt(object, 'subjects', subjects);
    }
    default:
      return object;
  }
}

/** The Service, with its cluster IP and node ports left for the cluster to choose. */
export function withoutAddresses(service: KubeObject): KubeObject {
  const ports = listAt(service, 'spec.ports').map((port) => ({ ...(port as object), nodePort: undefined }));
  const chosen =
    textAt(service, 'spec.clusterIP') === 'None' ? /^healthCheckNodePort$/ : /^(healthCheckNodePort|clusterIPs?)$/;
  return withoutKeys(withAt(service, 'spec.ports', ports), 'spec', chosen);
}

function privateService(service: KubeObject): KubeObject {
  const unnamed = withoutKeys(service, 'metadata.annotations', /^external-dns\./);
  const inner = withoutKeys(
    unnamed,
    'spec',
    /^(externalIPs|externalTrafficPolicy|loadBalancer\w+|allocateLoadBalancerNodePorts)$/,
  );
  return textAt(service, 'spec.type') === 'LoadBalancer' ? withAt(inner, 'spec.type', 'ClusterIP') : inner;
}

const withKey = (object: KubeObject, path: string, value: string): KubeObject =>
  withAt(object, path, { ...(at(object, path) as object | undefined), [suspendedKey]: value });

const withoutKeys = (object: KubeObject, path: string, keys: RegExp): KubeObject =>
  withAt(object, path, Object.fromEntries(Object.entries(at(object, path) ?? {}).filter(([key]) => !keys.test(key))));
