// What the members and the real worker start with: the cluster's settings, and one application whose objects are the
// pattern for all others.

import { withAt } from '../../cluster/objects/fields.ts';
import { closedLabel } from '../../cluster/objects/network/closed-namespace.ts';
import { tlsAcmeAnnotation } from '../../cluster/objects/network/acme.ts';
import { ingressNames } from '../../cluster/objects/network/ingress.ts';
import { notifySecret } from '../../cluster/objects/records/notifications.ts';
import { dnsConfigMap, dnsDefinition, dnsProgram } from '../../runtime/admin/ingress/dns-manifest.ts';
import { externalDnsImage, legoImage, traefikImage } from '../../runtime/admin/ingress/images.ts';
import { ingressManifest } from '../../runtime/admin/ingress/manifest.ts';
import type { Manifest } from '../../runtime/admin/ingress/manifest.ts';

/** These names occur nowhere else, so a copy can replace them as text. */
export const sample = { node: 'pattern-node', namespace: 'pattern-space', app: 'pattern-app' } as const;

/** The benchmark's client creates its objects here. */
export const probePath = `/api/v1/namespaces/${sample.namespace}/configmaps`;

export const webhookHost = 'hooks.example';

/** The simulator's hosts are on 10.0.0.0/16. */
export const floatingAddresses = { virtualIP: '10.0.200.9', loadBalancerRange: '10.0.200.10-10.0.200.20' };

const resources = { requests: { cpu: '100m', memory: '128Mi' }, limits: { memory: '256Mi' } };

function podTemplate(app: string, more: object = {}): object {
  const container = {
    name: 'main',
    image: `example/${app}:1`,
    ports: [{ name: 'http', containerPort: 8080 }],
    env: ['REGION', 'LOG_FORMAT', 'QUEUE_URL', 'STORE_URL'].map((name) => ({ name, value: 'an-ordinary-value' })),
    resources,
    readinessProbe: { httpGet: { path: '/ready', port: 'http' } },
  };
  return { metadata: { labels: { app } }, spec: { containers: [container], ...more } };
}

function ingressSpec(name: string, host: string): object {
  const paths = [{ path: '/', pathType: 'Prefix', backend: { service: { name, port: { number: 80 } } } }];
  return { rules: [{ host, http: { paths } }] };
}

const ports = [{ port: 80, targetPort: 'http' }];
const selectorOf = (app: string): object => ({ matchLabels: { app } });
const namespace = (name: string, labels = {}): Manifest => ({
  apiVersion: 'v1',
  kind: 'Namespace',
  metadata: { name, labels },
});

function application(): Manifest[] {
  const { app } = sample;
  const metadata = { name: app, namespace: sample.namespace };
  const selector = selectorOf(app);
  const proxies = { namespaceSelector: { matchLabels: { 'kubernetes.io/metadata.name': ingressNames.namespace } } };
  const networking = { apiVersion: 'networking.k8s.io/v1', metadata };
  const scaleTargetRef = { apiVersion: 'apps/v1', kind: 'Deployment', name: app };
  return [
    namespace(sample.namespace),
    { apiVersion: 'v1', kind: 'ResourceQuota', metadata, spec: { hard: { pods: '100000', 'requests.cpu': '10000' } } },
    { apiVersion: 'v1', kind: 'Service', metadata, spec: { selector: { app }, ports } },
    {
      apiVersion: 'apps/v1',
      kind: 'Deployment',
      metadata,
      spec: { replicas: 1, selector, template: podTemplate(app) },
    },
    { apiVersion: 'policy/v1', kind: 'PodDisruptionBudget', metadata, spec: { selector, maxUnavailable: '25%' } },
    {
      apiVersion: 'autoscaling/v2',
      kind: 'HorizontalPodAutoscaler',
      metadata,
      spec: { scaleTargetRef, maxReplicas: 1 },
    },
    { ...networking, kind: 'Ingress', spec: ingressSpec(app, `${app}.example.com`) },
    {
      ...networking,
      kind: 'NetworkPolicy',
      spec: { podSelector: selector, ingress: [{ from: [{ podSelector: selector }, proxies] }] },
    },
  ];
}

/** What a cluster has a few of, whatever its size. Their pods stay on the real worker, which can mount volumes. */
function closedProject(): Manifest[] {
  const named = (name: string): Manifest['metadata'] => ({ name, namespace: 'shop' });
  const nodeSelector = { 'kubernetes.io/hostname': sample.node };
  const claim = {
    storageClassName: 'replicated',
    accessModes: ['ReadWriteOnce'],
    resources: { requests: { storage: '1Gi' } },
  };
  const database = {
    serviceName: 'database',
    selector: selectorOf('database'),
    template: podTemplate('database', { nodeSelector }),
    volumeClaimTemplates: [{ metadata: { name: 'data' }, spec: claim }],
  };
  const report = { name: 'main', image: 'example/report:1', env: [{ name: 'SIM_EXIT_AFTER_MS', value: '1000' }] };
  const jobTemplate = { spec: { template: { spec: { containers: [report], nodeSelector, restartPolicy: 'Never' } } } };
  return [
    namespace('shop', { [closedLabel]: 'true' }),
    { apiVersion: 'apps/v1', kind: 'StatefulSet', metadata: named('database'), spec: database },
    {
      apiVersion: 'v1',
      kind: 'Service',
      metadata: named('database'),
      spec: { type: 'LoadBalancer', selector: { app: 'database' }, ports },
    },
    {
      apiVersion: 'batch/v1',
      kind: 'CronJob',
      metadata: named('report'),
      spec: { schedule: '* * * * *', jobTemplate },
    },
    {
      apiVersion: 'networking.k8s.io/v1',
      kind: 'Ingress',
      metadata: { ...named('shop'), annotations: { [tlsAcmeAnnotation]: 'true' } },
      spec: ingressSpec('database', 'shop.example.org'),
    },
  ];
}

const acme = { email: 'owner@example.org', directory: 'https://authority.example/directory' };

const zone = { provider: 'digitalocean', zone: 'example.com', owner: 'fleet', legoImage } as const;

/** The simulator has no external-dns, so its Deployment has no pod, and the records never reach the zone. */
const dnsObjects: readonly Manifest[] = [
  dnsDefinition,
  { ...dnsConfigMap, data: zone },
  withAt(dnsProgram(zone, externalDnsImage, '1'), 'spec.replicas', 0),
];

export const backupSchedule = {
  destination: {
    key: 'a2V5',
    repository: { location: 'rest:https://backups.example/', password: 'a', id: 'f00' },
    directory: null,
  },
  times: '@daily',
};

export const sampleObjects: readonly Manifest[] = [
  { apiVersion: 'v1', kind: 'Secret', metadata: notifySecret, stringData: { webhook: `https://${webhookHost}/` } },
  ...ingressManifest({ image: traefikImage, isDefault: true, extraArgs: [], acme }),
  ...dnsObjects,
  ...application(),
  ...closedProject(),
];
