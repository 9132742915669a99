// An administrator who sets, changes and removes the virtual IP and the load balancer range, and whose Services come and go.

import { printerAddress } from '../../world/ports/floating-ip.ts';
import type { UserClient, UserOptions } from './client.ts';
import { pick } from './pick.ts';
import { inProject, maybe, patch, post, remove, vary } from './project.ts';

const settings = '/api/v1/namespaces/kube-system/configmaps/shoal-network',
  labels = { app: 'announced' };
const virtualIP = '10.0.199.1',
  wideRange = '10.0.200.1-10.0.200.40';

export function startAnnouncer(client: UserClient, options: UserOptions): void {
  const { random } = client;
  const next = (): object => ({
    data: {
      virtualIP: pick(random, [virtualIP, virtualIP, '10.0.199.2', printerAddress, null]),
      loadBalancer: 'nodes',
      loadBalancerRange: pick(random, [wideRange, wideRange, '10.0.200.1-10.0.200.3', '10.0.201.0/28', null]),
    },
  });

  inProject(client, options, 'announced', 'kept', ({ attempt, path, repeat }) => {
    const containers = [{ name: 'main', image: 'shoal/announced:1' }];
    const template = { metadata: { labels }, spec: { terminationGracePeriodSeconds: 1, containers } };
    const spec = { replicas: 2, selector: { matchLabels: labels }, template };
    attempt(post(path('deployments', 'apps/v1'), { metadata: { name: 'announced' }, spec }), () => {});
    attempt(patch(settings, next()), () => {});
    vary(client, options, {
      path: settings,
      next,
      final: { data: { virtualIP, loadBalancerRange: wideRange, loadBalancer: 'nodes' } },
    });
    const name = (): string => pick(random, ['red', 'green', 'blue']);
    const policy = (): object => ({ externalTrafficPolicy: pick(random, ['Cluster', 'Local']) });
    const create = (): ReturnType<typeof post> =>
      post(path('services'), {
        metadata: { name: name() },
        spec: {
          type: 'LoadBalancer',
          selector: labels,
          ports: [{ port: 8088 }],
          ...policy(),
          ...maybe(random, { loadBalancerIP: '10.0.200.3' }, 4),
        },
      });
    repeat(2_000, 10_000, () =>
      pick(random, [
        create(),
        create(),
        remove(path(`services/${name()}`)),
        patch(path(`services/${name()}`), { spec: policy() }),
      ]),
    );
  });
}
