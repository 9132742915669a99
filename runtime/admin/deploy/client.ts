// The API client of `shoal deploy` and `shoal compose`. They often run far from the cluster, where round trips add up.

import { createClient } from '../../../sdk/client.ts';
import type { Client } from '../../../sdk/client.ts';
import type { Transport } from '../../../sdk/environment.ts';
import type { Endpoint } from '../../client/kubeconfig.ts';
import { createHttpTransport } from '../../client/transport.ts';
import { manager } from './translate/context.ts';

/** Each request takes a connection, and a large project has hundreds of objects to check at once. */
const requestsAtOnceMax = 32;

const resource = (kind: string, name: string, namespaced = true) => ({ kind, name, namespaced });

/** These are the same in every cluster. Any other kind costs a request for discovery. */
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
  '/apis/apps/v1': [resource('Deployment', 'deployments'), resource('ReplicaSet', 'replicasets')],
  '/apis/batch/v1': [resource('Job', 'jobs')],
  '/apis/coordination.k8s.io/v1': [resource('Lease', 'leases')],
  '/apis/networking.k8s.io/v1': [
    resource('Ingress', 'ingresses'),
    resource('IngressClass', 'ingressclasses', false),
    resource('NetworkPolicy', 'networkpolicies'),
  ],
};

export const projectClient = (endpoint: Endpoint): Client =>
  createClient(limited(createHttpTransport(endpoint)), manager, usualResources);

function limited(transport: Transport): Transport {
  const waiting: (() => void)[] = [];
  let running = 0;
  return {
    ...transport,
    async request(request) {
      if (running < requestsAtOnceMax) running += 1;
      else await new Promise<void>((resolve) => waiting.push(resolve));
      try {
        return await transport.request(request);
      } finally {
        const next = waiting.shift();
        if (next === undefined) running -= 1;
        else next();
      }
    },
  };
}
