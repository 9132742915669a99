// A user with a lone worker, as `shoal deploy` makes one. It is updated, deleted and evicted, and is slow to stop.

import { loneAnnotation } from '../../../cluster/objects/records/applications/lone-workers.ts';
import type { KubeObject } from '../../../cluster/objects/types.ts';
import type { UserClient, UserOptions } from './client.ts';
import { environment, inProject, patch, post, remove } from './project.ts';

export function startLoner(client: UserClient, options: UserOptions): void {
  const { random } = client;
  const labels = { app: 'clock' };
  let version = 0;
  function nextTemplate(): object {
    version += 1;
    const container = { name: 'clock', image: `shoal/clock:${version}`, env: environment({ SIM_IGNORE_TERM: 1 }) };
    return {
      metadata: { labels },
      spec: { terminationGracePeriodSeconds: random.between(0, 6), containers: [container] },
    };
  }
  const deployment = {
    metadata: { name: 'clock', annotations: { [loneAnnotation]: 'true' } },
    spec: {
      selector: { matchLabels: labels },
      strategy: { type: 'RollingUpdate', rollingUpdate: { maxSurge: 1, maxUnavailable: 0 } },
      template: nextTemplate(),
    },
  };
  inProject(client, options, 'lone', 'kept', ({ attempt, path, repeat }) => {
    function stopSomePod(): void {
      attempt({ method: 'GET', path: path('pods') }, ({ object }) => {
        const pods = (object as { items?: readonly KubeObject[] } | null)?.items ?? [];
        const name = pods[random.below(Math.max(1, pods.length))]?.metadata.name ?? 'none';
        const eviction = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name } };
        const pod = path(`pods/${name}`);
        attempt(random.chance(1, 2) ? remove(pod) : post(`${pod}/eviction`, eviction), later);
      });
    }
    const later = (): void => client.later(random.between(10_000, 50_000), stopSomePod);
    // The API refuses the Deployment until all peers are upgraded.
    repeat(1_000, 8_000, () => post(path('deployments', 'apps/v1'), deployment));
    repeat(3_000, 40_000, () => patch(path('deployments/clock', 'apps/v1'), { spec: { template: nextTemplate() } }));
    later();
  });
}
