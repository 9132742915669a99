// From the request that creates a pod until a watch sees it Ready. The image is present, and a token is mounted.

import type { Pod } from '../../cluster/objects/types.ts';
import { median } from '../figures.ts';
import { inParallel } from './workload.ts';
import type { Figure, Setup, Workload } from './workload.ts';

export const podStart: Workload = { needsNode: true, rounds: 3, run };

const command = ['sh', '-c', 'trap exit TERM; sleep 3600 & wait'];

async function run(setup: Setup): Promise<Figure[]> {
  const singles: number[] = [];
  for (let n = 0; n < 5; n += 1) singles.push(await medianStartMs(setup, `single-${n}`, 1));
  return [
    { row: 'ms to Ready, 1 pod', value: median(singles) },
    { row: 'ms to Ready, 30 pods at once', value: await medianStartMs(setup, 'batch', 30) },
  ];
}

async function medianStartMs({ api, namespace, image }: Setup, prefix: string, pods: number): Promise<number> {
  const path = `/api/v1/namespaces/${namespace}/pods`,
    readyAtMs = new Map<string, number>();
  const ready = await api.watch(path, (event) => {
    const { metadata, status } = (JSON.parse(event) as { object: Pod }).object;
    const isReady = status?.conditions?.some((each) => each.type === 'Ready' && each.status === 'True');
    if (isReady && !readyAtMs.has(metadata.name)) readyAtMs.set(metadata.name, performance.now());
    return readyAtMs.size === pods;
  });
  const spec = {
    automountServiceAccountToken: true,
    terminationGracePeriodSeconds: 1,
    containers: [{ name: 'main', image, command, imagePullPolicy: 'IfNotPresent' }],
  };
  const startMs = performance.now();
  await Promise.all([
    ready.done,
    inParallel(pods, pods, (n) =>
      api.call('POST', path, { apiVersion: 'v1', kind: 'Pod', metadata: { name: `${prefix}-${n}` }, spec }),
    ),
  ]);

  let deleted = 0;
  const gone = await api.watch(path, (event) => event.startsWith('{"type":"DELETED"') && ++deleted === pods);
  await Promise.all([gone.done, inParallel(pods, pods, (n) => api.call('DELETE', `${path}/${prefix}-${n}`))]);
  return median([...readyAtMs.values()]) - startMs;
}
