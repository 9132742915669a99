// Two applications under steady HTTP load, and what their clients see in each phase of a trial.
// Half of the requests go from outside to host 2's node ports, and half from host 2 to the cluster IPs.

import { setTimeout as sleep } from 'node:timers/promises';
import { assert } from '../../../cluster/assert.ts';
import { until } from '../../e2e/cluster.ts';
import { patienceMs } from '../../e2e/host-cluster.ts';
import type { HostCluster } from '../../e2e/host-cluster.ts';
import { count, printTable } from '../../../bench/figures.ts';
import { answerTimeoutMs, startLoad } from './traffic-load.ts';
import type { Sample } from './traffic-load.ts';
import { runTrial } from '../runner/trial.ts';

const apps = [
  { app: 'shop', clusterIP: '10.96.0.20', nodePort: 30001 },
  { app: 'payroll', clusterIP: '10.96.0.21', nodePort: 30002 },
];
export const web = { name: 'web', image: 'shoal.dev/hello:1' };

type Phases = Readonly<Record<string, () => Promise<unknown>>>;

/** Closes the cluster. Throws if an answer came from the wrong application, or a request failed in a `lossless` phase. */
export async function measure(
  title: string,
  cluster: HostCluster,
  podSpec: object,
  phases: Phases,
  lossless: readonly string[] = [],
): Promise<void> {
  const samples: Sample[] = [],
    stops: (() => void)[] = [];
  const spans: { name: string; fromMs: number; untilMs: number }[] = [];
  const trial = {
    cluster,
    report() {
      const rows = spans.map(({ name, fromMs, untilMs }) => [
        name,
        ...summary(samples.filter(({ startMs }) => startMs >= fromMs && startMs < untilMs)),
      ]);
      printTable(title, ['event', 'requests', 'wrong', 'failed', 'failing for (s)', 'errors'], rows);
    },
    beforeClose() {
      for (const stop of stops) stop();
    },
  };
  await runTrial(trial, async () => {
    await cluster.peer(1).apply(...manifests(podSpec));
    await settled(cluster);
    const entry = cluster.peer(2);
    stops.push(
      startLoad(
        cluster.router,
        apps.map(({ app, nodePort }) => ({ app, host: entry.ip, port: nodePort })),
        samples,
      ),
      startLoad(
        entry,
        apps.map(({ app, clusterIP }) => ({ app, host: clusterIP, port: 80 })),
        samples,
      ),
    );
    await until('the load to start', () => samples.length > 400, patienceMs);
    for (const [name, act] of Object.entries(phases)) {
      const fromMs = Date.now();
      await act();
      spans.push({ name, fromMs, untilMs: Date.now() });
    }
    await sleep(answerTimeoutMs);
  });
  assert(
    samples.every(({ outcome }) => outcome !== 'wrong'),
    'an answer came from the wrong application',
  );
  for (const { name, fromMs, untilMs } of spans.filter((span) => lossless.includes(span.name))) {
    assert(
      samples.every(({ startMs, outcome }) => startMs < fromMs || startMs >= untilMs || outcome === 'ok'),
      `requests failed during: ${name}`,
    );
  }
}

function summary(samples: readonly Sample[]): readonly string[] {
  const wrong = samples.filter(({ outcome }) => outcome === 'wrong');
  const failed = samples.filter(({ outcome }) => outcome !== 'ok' && outcome !== 'wrong');
  const times = failed.map(({ startMs }) => startMs);
  const seconds = failed.length === 0 ? '-' : ((Math.max(...times) - Math.min(...times)) / 1000).toFixed(1);
  const errors = [...new Set(failed.map(({ outcome }) => outcome))].join(', ');
  return [count(samples.length), count(wrong.length), count(failed.length), seconds, errors];
}

function manifests(podSpec: object): readonly object[] {
  return apps.flatMap(({ app, clusterIP, nodePort }) => {
    const metadata = { name: app },
      labels = { app },
      selector = { matchLabels: labels };
    const template = { metadata: { labels }, spec: podSpec };
    const ports = [{ port: 80, targetPort: 8080, nodePort }];
    return [
      { apiVersion: 'apps/v1', kind: 'Deployment', metadata, spec: { replicas: 3, selector, template } },
      { apiVersion: 'v1', kind: 'Service', metadata, spec: { type: 'NodePort', selector: labels, clusterIP, ports } },
    ];
  });
}

export function settled(cluster: HostCluster): Promise<unknown> {
  return cluster.readyPods('app', apps.length * 3);
}

export async function rollOut(cluster: HostCluster): Promise<void> {
  await cluster.peer(1).kubectl('rollout', 'restart', 'deployment');
  for (const { app } of apps) await cluster.peer(1).kubectl('rollout', 'status', `deployment/${app}`);
  await settled(cluster);
}
