// A valid object of every kind in the registry that has no effect on other users: workloads want no pods,
// and policies match nothing. A kind needs an entry here only if it has required fields.

import type { Resource } from '../../../cluster/api/model/resource.ts';
import { resourceTable } from '../../../cluster/api/routing/builtin.ts';

export const sampleNamespace = 'samples';

export interface Sample {
  readonly apiVersion: string;
  readonly kind: string;
  readonly metadata: { readonly name: string };
}

/** Nodes stand for simulated hosts, and a signing request needs a real key. */
const excluded = ['Node', 'CertificateSigningRequest'];

export const sampledResources: readonly Resource[] = resourceTable.filter(
  ({ kind, verbs }) => verbs.includes('create') && verbs.includes('delete') && !excluded.includes(kind),
);

/** Different numbers give different names. */
export function sampleOf({ group, version, kind }: Resource, number: number): Sample {
  const name = `sample-${number}`;
  const apiVersion = group === '' ? version : `${group}/${version}`;
  const all = { ...workloads(name), ...storage(name), ...network(name, number), ...control(name) };
  return { apiVersion, kind, metadata: { name }, ...(all[`${group}/${kind}`] ?? all[kind]) };
}

type Fields = Readonly<Record<string, object>>;

const domain = 'samples.example.com';

function workloads(name: string): Fields {
  const labels = { sample: name },
    selector = { matchLabels: labels };
  const pod = { nodeSelector: labels, containers: [{ name: 'app', image: 'shoal/app:1' }] };
  const template = { metadata: { labels }, spec: pod };
  const replicated = { spec: { replicas: 0, selector, template } };
  const job = { spec: { suspend: true, template: { spec: { ...pod, restartPolicy: 'Never' } } } };
  return {
    Pod: { spec: pod },
    PodTemplate: { template },
    ReplicationController: { spec: { replicas: 0, template } },
    Deployment: replicated,
    ReplicaSet: replicated,
    StatefulSet: replicated,
    DaemonSet: { spec: { selector, template } },
    ControllerRevision: { data: labels },
    Job: job,
    CronJob: { spec: { suspend: true, schedule: '@daily', jobTemplate: job } },
    HorizontalPodAutoscaler: {
      spec: { maxReplicas: 1, scaleTargetRef: { apiVersion: 'apps/v1', kind: 'Deployment', name } },
    },
    RuntimeClass: { handler: name },
  };
}

function storage(name: string): Fields {
  const shared = { accessModes: ['ReadWriteOnce'], storageClassName: name },
    size = { storage: '1Gi' };
  return {
    PersistentVolume: { spec: { ...shared, capacity: size, hostPath: { path: `/${name}` } } },
    PersistentVolumeClaim: { spec: { ...shared, resources: { requests: size } } },
    StorageClass: { provisioner: domain },
    CSIStorageCapacity: { storageClassName: name },
    VolumeAttachment: { spec: { attacher: domain, nodeName: name, source: { persistentVolumeName: name } } },
    VolumeAttributesClass: { driverName: domain, parameters: { tier: 'slow' } },
    ResourceSlice: { spec: { driver: domain, allNodes: true, pool: { name, resourceSliceCount: 1 } } },
  };
}

function network(name: string, number: number): Fields {
  const address = `198.18.${(number >> 8) % 256}.${number % 256}`;
  return {
    Service: { spec: { ports: [{ port: 80 }] } },
    EndpointSlice: { addressType: 'IPv4' },
    Ingress: { spec: { defaultBackend: { service: { name, port: { number: 80 } } } } },
    IngressClass: { spec: { controller: `${domain}/ingress` } },
    IPAddress: { metadata: { name: address }, spec: { parentRef: { resource: 'services', name } } },
    ServiceCIDR: { spec: { cidrs: ['198.19.0.0/24'] } },
  };
}

function control(name: string): Fields {
  const group = `${name}.${domain}`;
  const rule = { apiGroups: [group], apiVersions: ['v1'], operations: ['CREATE'], resources: ['things'] };
  const matchConstraints = { resourceRules: [rule] };
  const mutations = [{ patchType: 'ApplyConfiguration', applyConfiguration: { expression: 'Object{}' } }];
  const versions = [{ name: 'v1', served: true, storage: true, schema: { openAPIV3Schema: { type: 'object' } } }];
  const binding = { roleRef: { kind: 'ClusterRole', name } };
  const subject = { kind: 'Pod', namespace: sampleNamespace, name };
  return {
    RoleBinding: binding,
    ClusterRoleBinding: binding,
    MutatingAdmissionPolicy: { spec: { matchConstraints, mutations, reinvocationPolicy: 'Never' } },
    MutatingAdmissionPolicyBinding: { spec: { policyName: name } },
    ValidatingAdmissionPolicy: { spec: { matchConstraints, validations: [{ expression: 'true' }] } },
    ValidatingAdmissionPolicyBinding: { spec: { policyName: name, validationActions: ['Audit'] } },
    FlowSchema: { spec: { priorityLevelConfiguration: { name } } },
    PriorityLevelConfiguration: { spec: { type: 'Limited', limited: { limitResponse: { type: 'Reject' } } } },
    CustomResourceDefinition: {
      metadata: { name: `things.${group}` },
      spec: { group, versions, scope: 'Namespaced', names: { plural: 'things', kind: 'Thing' } },
    },
    APIService: {
      metadata: { name: `v1.${group}` },
      spec: { group, version: 'v1', groupPriorityMinimum: 1, versionPriority: 1 },
    },
    Event: { involvedObject: subject },
    'events.k8s.io/Event': {
      regarding: subject,
      type: 'Normal',
      reason: 'Sampled',
      action: 'Sample',
      eventTime: '2100-01-01T00:00:00.000000Z',
      reportingController: `${domain}/explorer`,
      reportingInstance: name,
    },
  };
}
