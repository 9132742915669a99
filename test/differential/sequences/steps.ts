// The steps that sequences are made of, and the objects that they share.

import type { connect } from '../client.ts';
import { groupPath } from '../requests.ts';

export type Client = Awaited<ReturnType<typeof connect>>;
type Answer = Awaited<ReturnType<Client['send']>>;

export interface Step {
  readonly name: string;
  readonly kind: string;
  readonly send: (client: Client, namespace: string) => Promise<Answer>;
  /** How long both clusters must agree before the next step, if their reaction takes longer than usual to begin. */
  readonly quietSeconds?: number;
}

export interface Sequence {
  readonly name: string;
  readonly steps: readonly Step[];
}

export interface Manifest {
  readonly kind: string;
  readonly metadata: { readonly name: string };
  readonly [field: string]: unknown;
}

const versions: Readonly<Record<string, string>> = {
  Pod: 'v1',
  ConfigMap: 'v1',
  Service: 'v1',
  Endpoints: 'v1',
  ResourceQuota: 'v1',
  LimitRange: 'v1',
  PersistentVolumeClaim: 'v1',
  PersistentVolume: 'v1',
  Namespace: 'v1',
  Deployment: 'apps/v1',
  ReplicaSet: 'apps/v1',
  StatefulSet: 'apps/v1',
  DaemonSet: 'apps/v1',
  ControllerRevision: 'apps/v1',
  Job: 'batch/v1',
  CronJob: 'batch/v1',
  HorizontalPodAutoscaler: 'autoscaling/v2',
  PodDisruptionBudget: 'policy/v1',
  EndpointSlice: 'discovery.k8s.io/v1',
  ValidatingAdmissionPolicy: 'admissionregistration.k8s.io/v1',
  ValidatingAdmissionPolicyBinding: 'admissionregistration.k8s.io/v1',
};

/** In a manifest or a name, this stands for the sequence's namespace. Cluster-scoped objects start with it. */
export const ns = 'NAMESPACE';

export function collectionPath(kind: string, namespace: string): string {
  const plural = kind.toLowerCase().replace(/y$/, 'ie').replace(/s?$/, 's');
  const isClusterScoped = /^(PersistentVolume|Namespace|Validating.*)$/.test(kind);
  return `${groupPath(versions[kind])}${isClusterScoped ? '' : `/namespaces/${namespace}`}/${plural}`;
}

function request(
  name: string,
  method: string,
  kind: string,
  rest: string,
  body?: object,
  type = 'application/json',
): Step {
  return {
    name,
    kind,
    send: (client, namespace) =>
      client.send(
        method,
        `${collectionPath(kind, namespace)}${rest.replaceAll(ns, namespace)}`,
        body && JSON.parse(JSON.stringify(body).replaceAll(ns, namespace)),
        { 'content-type': type },
      ),
  };
}

export const apply = ({ kind, ...object }: Manifest): Step =>
  request(
    `apply ${kind} ${object.metadata.name}`,
    'PATCH',
    kind,
    `/${object.metadata.name}?fieldManager=kubectl`,
    { apiVersion: versions[kind], kind, ...object },
    'application/apply-patch+yaml',
  );

export const patch = (kind: string, name: string, change: object): Step =>
  request(`patch ${kind} ${name}`, 'PATCH', kind, `/${name}`, change, 'application/strategic-merge-patch+json');

export const remove = (kind: string, name: string, propagationPolicy = 'Background'): Step =>
  request(`delete ${kind} ${name} (${propagationPolicy})`, 'DELETE', kind, `/${name}`, { propagationPolicy });

export const removeAll = (kind: string, selector: string): Step =>
  request(`delete all ${kind} ${selector}`, 'DELETE', kind, `?labelSelector=${encodeURIComponent(selector)}`);

export const evict = (name: string): Step =>
  request(`evict ${name}`, 'POST', 'Pod', `/${name}/eviction`, {
    apiVersion: 'policy/v1',
    kind: 'Eviction',
    metadata: { name },
  });

/** Makes one ConfigMap the owner of another. */
export const own = (owner: string, dependent: string): Step => ({
  name: `${owner} owns ${dependent}`,
  kind: 'ConfigMap',
  async send(client, namespace) {
    const { body } = await client.send('GET', `${collectionPath('ConfigMap', namespace)}/${owner}`);
    const ownerReferences = [
      { apiVersion: 'v1', kind: 'ConfigMap', name: owner, uid: body.metadata.uid, blockOwnerDeletion: true },
    ];
    return patch('ConfigMap', dependent, { metadata: { ownerReferences } }).send(client, namespace);
  },
});

export const slowly = (quietSeconds: number, step: Step): Step => ({ ...step, quietSeconds });

const forever = 'trap "exit 0" TERM; while :; do sleep 3600 & wait $!; done';

export const container = (script = forever, rest: object = {}): object => ({
  name: 'app',
  image: 'busybox:1.36',
  command: ['sh', '-c', script],
  ...rest,
});

/** The pod spec of a version of an application. The version `broken` never becomes ready. */
export const version = (name: string, rest: object = {}): object => ({
  containers: [
    container(forever, {
      env: [{ name: 'VERSION', value: name }],
      ...rest,
      ...(name === 'broken' ? { readinessProbe: { exec: { command: ['false'] } } } : {}),
    }),
  ],
});

export const pod = (name: string, spec: object, metadata: object = {}): Manifest => ({
  kind: 'Pod',
  metadata: { name, ...metadata },
  spec,
});

export const workload = (kind: string, spec: object = {}, podSpec: object = version('1')): Manifest => ({
  kind,
  metadata: { name: 'app' },
  spec: {
    selector: { matchLabels: { app: 'app' } },
    template: { metadata: { labels: { app: 'app' } }, spec: podSpec },
    ...spec,
  },
});

export const job = (script: string, spec: object = {}): Manifest => ({
  kind: 'Job',
  metadata: { name: 'app' },
  spec: {
    template: { spec: { restartPolicy: 'Never', containers: [container(script === '' ? forever : script)] } },
    ...spec,
  },
});

export const configMap = (name: string, metadata: object = {}): Manifest => ({
  kind: 'ConfigMap',
  metadata: { name, ...metadata },
});

export const quota = (hard: object): Manifest => ({
  kind: 'ResourceQuota',
  metadata: { name: 'quota' },
  spec: { hard },
});
