// A user of a DaemonSet: rolls it out with and without surge, narrows it to one node, and deletes its pods.

import { attempting } from './client.ts';
import type { Call, UserClient, UserOptions } from './client.ts';
import { pick } from './pick.ts';
import { environment, someOf } from './project.ts';

const sets = '/apis/apps/v1/namespaces/default/daemonsets';
const labels = { daemon: 'agent' };

export function startDaemon(client: UserClient, nodes: readonly string[], options: UserOptions): void {
  const { random } = client,
    attempt = attempting(client, options);

  function spec(): object {
    const maxSurge = pick(random, [0, 0, 1, 2]);
    const nodeSelector = random.chance(1, 4) ? { 'kubernetes.io/hostname': pick(random, nodes) } : null;
    const env = environment({ SIM_SERVES_AFTER_MS: 1_500 }),
      readinessProbe = { tcpSocket: { port: 9100 } };
    const containers = [{ name: 'agent', image: `shoal/agent:${random.between(1, 3)}`, env, readinessProbe }];
    const rollingUpdate = { maxSurge, maxUnavailable: maxSurge === 0 ? pick(random, [1, '30%']) : 0 };
    const tolerations = someOf(random, [{ key: 'example.com/mending', operator: 'Exists' }]);
    return {
      selector: { matchLabels: labels },
      minReadySeconds: pick(random, [0, 3]),
      revisionHistoryLimit: 1,
      updateStrategy: random.chance(1, 6)
        ? { type: 'OnDelete', rollingUpdate: null }
        : { type: 'RollingUpdate', rollingUpdate },
      template: { metadata: { labels }, spec: { nodeSelector, tolerations, containers } },
    };
  }

  function next(): void {
    const call: Call = random.chance(1, 4)
      ? { method: 'DELETE', path: '/api/v1/namespaces/default/pods', query: 'labelSelector=daemon' }
      : { method: 'PATCH', patch: 'merge', path: `${sets}/agent`, body: { spec: spec() } };
    client.later(random.between(2_000, 25_000), () => attempt(call, next));
  }

  attempt({ method: 'POST', path: sets, body: { metadata: { name: 'agent' }, spec: spec() } }, next);
}
