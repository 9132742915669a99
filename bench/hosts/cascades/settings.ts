// The settings of the benchmark, and each one as manifests and as a scenario.

export const image = 'shoal.test/service:1';
export const timeline = { cutAt: 15, cutFor: 20, seconds: 135 };

/** Three pods serve 120 requests a second if they wait, and about 70 if they compute. */
export const defaults = {
  waitMs: 200,
  cpuMs: 0,
  threads: 8,
  queue: 120,
  startupSeconds: 10,
  timeoutMs: 1500,
  retries: 0,
};
const computing = { waitMs: 20, cpuMs: 4, limit: '100m', queue: 80 };

export const settings = [
  { name: 'light', rate: 55, retries: 3 },
  { name: 'no-retries', rate: 100 },
  { name: 'retries', rate: 100, retries: 3 },
  { name: 'budget', rate: 92, retries: 3, budget: 0.1 },
  { name: 'backoff', rate: 100, retries: 3, backoffMs: 500 },
  { name: 'liveness', rate: 100, liveness: 'queued' },
  { name: 'cpu-light', ...computing, rate: 30, retries: 2, liveness: 'direct' },
  { name: 'cpu-retries', ...computing, rate: 60, retries: 3 },
];

export function manifests({ name, waitMs, cpuMs, threads, queue, startupSeconds, limit, liveness }) {
  const labels = { app: name };
  const container = {
    name: 'service',
    image,
    command: ['/service', ...[waitMs, cpuMs, threads, queue, startupSeconds].map(String)],
    resources: { requests: { cpu: '50m' }, limits: { ...(limit && { cpu: limit }) } },
    readinessProbe: { tcpSocket: { port: 8081 }, periodSeconds: 2 },
    livenessProbe: liveness && {
      httpGet: { port: liveness === 'queued' ? 8080 : 8081, path: '/healthz' },
      initialDelaySeconds: startupSeconds + 3,
      periodSeconds: 2,
    },
  };
  const spread = { maxSkew: 1, topologyKey: 'kubernetes.io/hostname', whenUnsatisfiable: 'DoNotSchedule' };
  const spec = {
    containers: [container],
    topologySpreadConstraints: [{ ...spread, nodeTaintsPolicy: 'Honor', labelSelector: { matchLabels: labels } }],
  };
  return JSON.parse(
    JSON.stringify([
      {
        apiVersion: 'apps/v1',
        kind: 'Deployment',
        metadata: { name },
        spec: { replicas: 3, selector: { matchLabels: labels }, template: { metadata: { labels }, spec } },
      },
      {
        apiVersion: 'v1',
        kind: 'Service',
        metadata: { name },
        spec: { selector: labels, ports: [{ port: 80, targetPort: 8080 }] },
      },
    ]),
  );
}

/** `measured` comes from a run without faults. */
export function scenario(setting, measured) {
  const { name, rate, timeoutMs, retries, backoffMs = 0, budget, threads, queue, liveness } = setting;
  const ms = (value) => `${value.toFixed(3)}ms`;
  return {
    duration: `${timeline.seconds}s`,
    nodes: [{ name: 'host', count: 3, cpu: 2 }],
    manifests: manifests(setting),
    images: [{ startup: ms(measured.startupMs) }],
    traffic: {
      clients: [
        {
          service: name,
          from: 'node host-1',
          rate,
          timeout: ms(timeoutMs),
          retries: { max: retries, backoff: ms(backoffMs), jitter: 1, ...(budget && { budget }) },
        },
      ],
      applications: [
        {
          app: name,
          time: ms(measured.timeMs),
          cpuTime: ms(measured.cpuMs),
          concurrency: threads,
          queue,
          probes: liveness ?? 'direct',
        },
      ],
    },
    faults: [{ at: `${timeline.cutAt}s`, isolate: 'node host-3', for: `${timeline.cutFor}s` }],
    expect: [{ client: name, recoversWithin: '1d' }],
  };
}
