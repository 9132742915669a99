// `bench traffic-model`: what the traffic model costs. `bench timings`: Shoal's timings beside Kubernetes' under load.

import { runScenario } from '../sim/index.ts';
import type { ScenarioSource } from '../sim/index.ts';
import { count, printTable } from './figures.ts';

type ScenarioObject = Exclude<ScenarioSource, string>;

export async function benchTraffic(): Promise<void> {
  const scale = { apiVersion: 'apps/v1', kind: 'Deployment', metadata: { name: 'web' }, spec: { replicas: 60 } };
  const scenario = (rate: number): ScenarioObject => ({
    duration: '10m',
    nodes: [{ count: 20, zones: ['a', 'b', 'c', 'd'] }],
    manifests: ['examples/traffic/web.yaml'],
    changes: [{ at: 0, patch: [scale] }],
    faults: [{ at: '3m', kill: 'zone d', for: '2m' }],
    ...(rate > 0 && {
      traffic: {
        clients: [{ service: 'web', rate: [{ at: '10s', rate }], timeout: '1s', retries: 2 }],
        applications: [{ app: 'web', time: '5ms', cpuTime: '0.4ms' }],
      },
    }),
  });
  // The first run also compiles the code.
  await runScenario({ ...scenario(100), duration: '4m' });
  const rows: string[][] = [];
  let plainSeconds: number | undefined;
  for (const rate of [0, 100, 100_000]) {
    const before = process.cpuUsage();
    await runScenario(scenario(rate));
    const { user, system } = process.cpuUsage(before);
    const seconds = (user + system) / 1e6;
    plainSeconds ??= seconds;
    rows.push([count(rate), seconds.toFixed(1), (seconds / plainSeconds).toFixed(2)]);
  }
  printTable('Ten minutes of 20 nodes and 60 pods that lose a zone', ['requests a second', 'CPU (s)', 'ratio'], rows);
}

const outages = { '15 s': { for: '15s' }, '60 s': { for: '1m' }, 'for good': {} };

export async function benchTimings(): Promise<void> {
  const rows: string[][] = [];
  for (const startup of ['5s', '1m']) {
    for (const [length, until] of Object.entries(outages)) {
      const row = [startup, length];
      for (const timings of ['shoal', 'kubernetes'] as const) {
        const { traffic } = await runScenario({
          duration: '7m',
          timings,
          nodes: [{ count: 3 }],
          manifests: ['examples/traffic/web.yaml'],
          images: [{ startup }],
          traffic: {
            clients: [{ service: 'web', rate: 450, timeout: '1s' }],
            applications: [{ app: 'web', time: '20ms', cpuTime: '10ms', queue: 0, concurrency: 50 }],
          },
          faults: [{ at: '10s', isolate: 'node node-3', ...until }],
        });
        const { requests = 0, success = 0 } = traffic?.clients[0] ?? {};
        row.push(count(Math.round(requests * (1 - success))));
      }
      rows.push(row);
    }
  }
  printTable(
    'Failed requests while one of three nodes is cut off, at 450 a second and 75% of capacity',
    ['start-up', 'cut off', "Shoal's timings", "Kubernetes' timings"],
    rows,
  );
}
