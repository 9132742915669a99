// The API client of `shoal deploy` and `shoal compose`. They often run far from the cluster, where round trips add up.

import type { KubeObject } from '../../../../cluster/objects/types.ts';
import { ApiError, createClient } from '../../../../sdk/client.ts';
import type { Client, ObjectInput } from '../../../../sdk/client.ts';
import type { Transport } from '../../../../sdk/environment.ts';
import { createLimiter } from '../../../client/at-once.ts';
import { computer } from '../../../client/computer.ts';
import type { Endpoint } from '../../../client/kubeconfig.ts';
import { createOnce, isDryRun, sendPatiently } from '../../../client/repeats.ts';
import { createHttpTransport } from '../../../client/transport.ts';
import type { WriteGuard } from '../../../client/transport.ts';
import { manager } from '../translate/context.ts';
import type { WatchingClient } from './watching.ts';

/** A large project has hundreds of objects to check. Every HTTP/2 server should allow this many streams. */
const requestsAtOnceMax = 100;

export const projectTransport = { repeatsWrites: true, isShared: true } as const;

const resource = (kind: string, name: string, namespaced = true) => ({ kind, name, namespaced });

/** Built-in discovery data for kinds that are the same in every cluster. Any other kind costs a discovery request. */
const usualResources = {
  '/api/v1': [
    resource('ConfigMap', 'configmaps'),
    resource('Namespace', 'namespaces', false),
    resource('Node', 'nodes', false),
    resource('PersistentVolumeClaim', 'persistentvolumeclaims'),
    resource('Pod', 'pods'),
    resource('Secret', 'secrets'),
    resource('Service', 'services'),
  ],
  '/apis/apps/v1': [
    resource('DaemonSet', 'daemonsets'),
    resource('Deployment', 'deployments'),
    resource('ReplicaSet', 'replicasets'),
  ],
  '/apis/batch/v1': [resource('CronJob', 'cronjobs'), resource('Job', 'jobs')],
  '/apis/coordination.k8s.io/v1': [resource('Lease', 'leases')],
  '/apis/networking.k8s.io/v1': [
    resource('Ingress', 'ingresses'),
    resource('IngressClass', 'ingressclasses', false),
    resource('NetworkPolicy', 'networkpolicies'),
  ],
};

/** How long to retry a request: long enough for a leader election, or for the peer that was asked to restart. */
const outageMs = 60_000;
/** While a command keeps services stopped, giving up would leave them down until somebody runs it again. */
const longOutageMs = 10 * 60_000;
const pollMs = 500;

export interface PatientClient extends Client {
  /** Makes requests wait out long outages too, until one of them has waited in vain. */
  extendPatience(): void;
}

/** A client that doesn't wait out outages: a request fails once every member has been tried. */
export const projectClient = (endpoint: Endpoint): Client =>
  clientOver(limited(createHttpTransport(endpoint, projectTransport)));

/** A client that retries through short outages, for commands that must not stop halfway through a change. */
export function patientProjectClient(
  endpoint: Endpoint,
  guard: WriteGuard,
  report: (text: string) => void,
): PatientClient {
  const transport = limited(createHttpTransport(endpoint, { ...projectTransport, guard }));
  let reportedMs = -Infinity;
  function waiting({ message }: Error): void {
    if (computer().nowMs() - reportedMs < outageMs) return;
    reportedMs = computer().nowMs();
    report(`waiting for the cluster: ${message}`);
  }
  let patienceMs = outageMs;
  const client = clientOver({
    ...transport,
    async request(request) {
      // Don't retry a dry run's 500, so that the checks before a deployment report a broken webhook at once.
      const statuses = [429, 502, 503, 504, ...(isDryRun(request) ? [] : [500])];
      const startMs = computer().nowMs();
      function onFailure(failure: Error): void {
        // These come from a cluster that works, and may never pass.
        const isRefusal = failure instanceof ApiError && [429, 500].includes(failure.code);
        if (isRefusal && computer().nowMs() - startMs >= outageMs) throw failure;
        waiting(failure);
      }
      const patience = { outageMs: patienceMs, pollMs, statuses, waiting: onFailure };
      try {
        return await sendPatiently(request, () => transport.request(request), patience);
      } finally {
        if (computer().nowMs() - startMs >= longOutageMs) patienceMs = outageMs;
      }
    },
  });
  function extendPatience(): void {
    patienceMs = longOutageMs;
  }
  return { ...client, extendPatience };
}

function clientOver(transport: Transport): WatchingClient {
  const client = createClient(transport, manager, usualResources);
  // `createOnce` is safe here: the commands use only random names, or names that they have just found free.
  const create = <T extends ObjectInput>(object: T): Promise<T & KubeObject> =>
    createOnce(
      () => client.create(object),
      () => client.get<T & KubeObject>(object),
    );
  return { ...client, create, stream: transport.stream };
}

function limited(transport: Transport): Transport {
  const limit = createLimiter(requestsAtOnceMax);
  return { ...transport, request: (request) => limit(() => transport.request(request)) };
}
