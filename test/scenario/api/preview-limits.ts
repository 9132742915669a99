// A grant for previews, and the objects that its holder must not create or change.

export const own = 'shop-pr-1';
export const terms = {
  pattern: 'shop-pr-*',
  previewsMax: 2,
  domains: ['*.pr.example.com'],
  cpus: '2',
  memory: '1Gi',
  storage: '1Gi',
};
export const object = (apiVersion, kind, name, fields = {}, namespace = own) => ({
  apiVersion,
  kind,
  ...fields,
  metadata: { name, namespace, ...fields.metadata },
});
export const namespace = (name) => ({ apiVersion: 'v1', kind: 'Namespace', metadata: { name } });
export const pod = (name, container = {}, spec = {}, within = own) =>
  object('v1', 'Pod', name, { spec: { containers: [{ name: 'app', image: 'app:1', ...container }], ...spec } }, within);
const limited = (limits) => ({ resources: { limits, requests: { cpu: '0', memory: '0' } } });
export const claim = (name, storage, metadata) =>
  object('v1', 'PersistentVolumeClaim', name, {
    metadata,
    spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage } } },
  });
const service = (spec) => object('v1', 'Service', 'web', { spec: { ports: [{ port: 80 }], ...spec } });
export const policy = (name, fields) => object('networking.k8s.io/v1', 'NetworkPolicy', name, fields);
export function ingress(...hosts) {
  const paths = [{ path: '/', pathType: 'Prefix', backend: { service: { name: 'web', port: { number: 80 } } } }];
  const rules = hosts.map((host) => ({ host, http: { paths } }));
  return object('networking.k8s.io/v1', 'Ingress', 'web', { spec: { rules } });
}

/** These set the limits. */
export const fixed = [
  namespace(own),
  object('v1', 'ResourceQuota', 'shoal-preview'),
  object('v1', 'LimitRange', 'shoal-preview'),
  object('rbac.authorization.k8s.io/v1', 'RoleBinding', 'shoal-preview'),
  object('v1', 'ServiceAccount', 'ci', {}, 'shoal-access'),
  policy('shoal-preview'),
];

const budget = object('policy/v1', 'PodDisruptionBudget', 'all', { spec: { maxUnavailable: 0, selector: {} } });
const manyHosts = Array.from({ length: 11 }, (_, at) => `${at}.pr.example.com`);

/** Each with its refusal, in a preview that has one plain pod and a claim of 600Mi. */
export const refusables = [
  [pod('a', {}, { hostNetwork: true }), /confined/],
  [pod('a', {}, { volumes: [{ name: 'node', hostPath: { path: '/srv' } }] }), /confined/],
  [pod('a', limited({ cpu: '2' })), /exceeded quota.*limits.cpu/],
  [pod('a', limited({ memory: '1Gi' })), /exceeded quota.*limits.memory/],
  [pod('a', limited({ 'ephemeral-storage': '1Gi' })), /exceeded quota.*limits.ephemeral-storage/],
  [pod('a', limited({ memory: '0' })), /a limit of memory must be above 0/],
  [pod('a', {}, { priorityClassName: 'system-cluster-critical' }), /priority/],
  [pod('a', {}, { terminationGracePeriodSeconds: 301 }), /at most 300 s/],
  [claim('held', '1Mi', { finalizers: ['example.com/never'] }), /add the finalizer/],
  [claim('second', '600Mi'), /exceeded quota.*requests.storage/],
  [claim('kept', '1Mi', { annotations: { 'shoal.dev/keep-volume': 'true' } }), /can't be kept/],
  [service({ type: 'LoadBalancer' }), /exceeded quota/],
  [service({ type: 'NodePort' }), /exceeded quota/],
  [service({ externalIPs: ['192.0.2.1'] }), /forbidden/],
  [budget, /exceeded quota/],
  [ingress('www.example.com'), /fits \*.pr.example.com/],
  [ingress('pr.example.com'), /fits \*.pr.example.com/],
  [ingress('*.pr.example.com'), /wildcard/],
  [ingress(...manyHosts), /at most 10 hosts/],
];
