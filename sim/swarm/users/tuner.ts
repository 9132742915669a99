// An administrator who turns on rebalancing, changes the network's settings and deletes built-in objects. It runs a
// Deployment that it pauses and resumes.

import type { UserClient, UserOptions } from './client.ts';
import { pick } from './pick.ts';
import { inProject, insist, patch, post, remove, vary } from './project.ts';

const maps = '/api/v1/namespaces/kube-system/configmaps',
  labels = { app: 'tuned' };

export function startTuner(client: UserClient, nodes: readonly string[], options: UserOptions): void {
  const { random } = client;
  const template = (version: number): object => ({
    metadata: { labels },
    spec: { terminationGracePeriodSeconds: 1, containers: [{ name: 'main', image: `shoal/tuned:${version}` }] },
  });

  inProject(client, options, 'tuned', 'kept', ({ attempt, path, repeat }) => {
    const data = {
      rebalanceIntervalSeconds: '5',
      restartGraceSeconds: pick(random, ['20', '120']),
      nodeGraceSeconds: pick(random, ['0', '4']),
    };
    insist(client, post(maps, { metadata: { name: 'shoal-timings' }, data }));
    const deployments = path('deployments', 'apps/v1');
    const spec = { replicas: nodes.length + 1, selector: { matchLabels: labels }, template: template(1) };
    attempt(post(deployments, { metadata: { name: 'tuned' }, spec }), () => {});
    const next = (): object => ({
      spec: pick(random, [{ paused: true }, { paused: false }, { template: template(random.between(1, 2)) }]),
    });
    vary(client, options, { path: `${deployments}/tuned`, next, final: { spec: { paused: false } } });
    repeat(5_000, 20_000, () =>
      pick(random, [
        patch(`${maps}/shoal-network`, {
          data: { backend: pick(random, ['auto', 'vxlan']), loadBalancer: pick(random, ['nodes', 'nodes', 'none']) },
        }),
        patch(`/api/v1/nodes/${pick(random, nodes)}`, {
          metadata: { labels: { 'node.kubernetes.io/exclude-from-external-load-balancers': pick(random, ['', null]) } },
        }),
        remove('/apis/storage.k8s.io/v1/storageclasses/local'),
        remove('/apis/flowcontrol.apiserver.k8s.io/v1/prioritylevelconfigurations/global-default'),
      ]),
    );
  });
}
