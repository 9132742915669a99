// Server-side applies that change a label of Deployments without replicas, as a GitOps controller sends them.

import { inParallel } from './workload.ts';
import type { Figure, Setup, Workload } from './workload.ts';

export const applies: Workload = { needsNode: false, rounds: 3, run };

const deployments = 256,
  clients = 32;
const probe = { httpGet: { path: '/', port: 'http' } };
const containers = [
  {
    name: 'main',
    image: 'shoal.dev/none:1',
    ports: [{ name: 'http', containerPort: 80 }],
    readinessProbe: probe,
    livenessProbe: probe,
    env: Array.from({ length: 20 }, (_, n) => ({ name: `E${n}`, value: 'v' })),
  },
];

async function run({ api, namespace }: Setup): Promise<Figure[]> {
  const path = `/apis/apps/v1/namespaces/${namespace}/deployments`;
  let applied = 0;
  function apply(n: number): Promise<Buffer> {
    const name = `d${n % deployments}`,
      labels = { app: name };
    return api.apply(`${path}/${name}`, {
      apiVersion: 'apps/v1',
      kind: 'Deployment',
      metadata: { name, labels: { n: String(applied++) } },
      spec: {
        replicas: 0,
        selector: { matchLabels: labels },
        template: { metadata: { labels }, spec: { containers } },
      },
    });
  }

  // The first round creates them, and their controller settles during the next ones.
  await inParallel(4 * deployments, clients, apply);
  const value = await inParallel(8 * deployments, clients, apply);
  await inParallel(deployments, clients, (n) => api.call('DELETE', `${path}/d${n}`));
  return [{ row: `Server-side applies a second, ${clients} clients`, value }];
}
