// A database's operator, with CloudNativePG's default timings. It creates one instance on each node, and promotes a
// standby when the primary's pod is unready. It knows only what the API says, and none of Shoal's own conditions.

import { conditionOf } from '../../../cluster/objects/conditions.ts';
import { listAt } from '../../../cluster/objects/fields.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import type { UserClient } from './client.ts';
import { insist, patch, post } from './project.ts';

export interface OperatorOptions {
  readonly nodes: readonly string[];
  /** The node of the first primary. */
  readonly primary: string;
  /** The peer whose API the operator uses. */
  readonly through: number;
}

const podsPath = '/api/v1/namespaces/default/pods';
const owner = { apiVersion: 'example.com/v1', kind: 'Database', name: 'orders', uid: 'orders', controller: true };
const livenessProbe = { tcpSocket: { port: 5432 }, periodSeconds: 10, failureThreshold: 3 };
/** How long the operator waits for the old primary's lease to expire before it promotes a standby. */
const leaseMs = 15_000;
const pollMs = 1_000;

export function startDatabaseOperator(client: UserClient, { nodes, primary, through }: OperatorOptions): void {
  for (const node of nodes) insist(client, post(podsPath, instanceOn(node, node === primary ? 'primary' : 'standby')));
  let hasStarted = false;
  poll();

  function poll(): void {
    client.later(pollMs, () =>
      client.call({ method: 'GET', path: podsPath, through }, (result) => {
        if (result?.status === 200) reconcile(listAt(result.object, 'items') as readonly Pod[]);
        else poll();
      }),
    );
  }

  function reconcile(pods: readonly Pod[]): void {
    const current = pods.find(({ metadata }) => metadata.labels?.['role'] === 'primary');
    const standby = pods.find((pod) => pod !== current && looksReady(pod));
    hasStarted ||= current !== undefined && looksReady(current);
    if (!hasStarted || current === undefined || standby === undefined || looksReady(current)) return poll();
    setRole(current, 'standby');
    client.later(leaseMs, () => {
      setRole(standby, 'primary');
      poll();
    });
  }

  function setRole(pod: Pod, role: string): void {
    insist(client, { ...patch(`${podsPath}/${pod.metadata.name}`, { metadata: { labels: { role } } }), through });
  }
}

const looksReady = ({ status }: Pod): boolean => conditionOf(status?.conditions, 'Ready')?.status === 'True';

const instanceOn = (nodeName: string, role: string): object => ({
  metadata: { name: `orders-${nodeName}`, labels: { role }, ownerReferences: [owner] },
  spec: { nodeName, containers: [{ name: 'main', image: 'shoal/app:1', livenessProbe }] },
});
