// The one application that runs on the real worker. Its objects are the pattern for all others.

/** These names occur nowhere else, so a copy can replace them as text. */
export const sample = { node: 'pattern-node', namespace: 'pattern-space', app: 'pattern-app' } as const;

const core = `/api/v1/namespaces/${sample.namespace}`;

/** The benchmark's client creates its objects here. */
export const probePath = `${core}/configmaps`;

const metadata = { name: sample.app };
const labels = { app: sample.app };
const container = {
  name: 'main',
  image: `example/${sample.app}:1`,
  ports: [{ name: 'http', containerPort: 8080 }],
  env: ['REGION', 'LOG_FORMAT', 'QUEUE_URL', 'STORE_URL'].map((name) => ({ name, value: 'an-ordinary-value' })),
  resources: { requests: { cpu: '100m', memory: '128Mi' }, limits: { memory: '256Mi' } },
  readinessProbe: { httpGet: { path: '/ready', port: 'http' } },
};
const template = { metadata: { labels }, spec: { containers: [container] } };

export const sampleRequests: readonly (readonly [path: string, object: object])[] = [
  ['/api/v1/namespaces', { metadata: { name: sample.namespace } }],
  [`${core}/services`, { metadata, spec: { selector: labels, ports: [{ port: 80, targetPort: 'http' }] } }],
  [
    `/apis/apps/v1/namespaces/${sample.namespace}/deployments`,
    { metadata, spec: { replicas: 1, selector: { matchLabels: labels }, template } },
  ],
];
