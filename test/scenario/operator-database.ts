// A test fixture: a database whose operator creates its pods directly, one on each of three nodes, with local claims.

import { claims, claimSpec } from './volumes/replicated.ts';
import { accepted, isReady } from './world.ts';

const pods = '/api/v1/namespaces/default/pods';

const definition = {
  metadata: { name: 'databases.example.com' },
  spec: {
    group: 'example.com',
    scope: 'Namespaced',
    names: { kind: 'Database', plural: 'databases' },
    versions: [{ name: 'v1', served: true, storage: true, schema: { openAPIV3Schema: { type: 'object' } } }],
  },
};

/** Creates the database, with replica N on peer N. The test acts as the operator by calling `create` and `remove`. */
export function operatorDatabase(scene, { needs } = {}) {
  const call = (...request) => scene.call(scene.leader().number, ...request);
  accepted(call('POST', '/apis/apiextensions.k8s.io/v1/customresourcedefinitions', definition), 201);
  scene.pass(1_000);
  const identity = { apiVersion: 'example.com/v1', kind: 'Database' };
  const annotations = needs === undefined ? {} : { 'shoal.dev/needs-replicas': needs };
  const path = '/apis/example.com/v1/namespaces/default/databases';
  const created = call('POST', path, { ...identity, metadata: { name: 'orders', annotations } });
  accepted(created, 201);
  const ownerReferences = [{ ...identity, name: 'orders', uid: created.object.metadata.uid, controller: true }];
  const metadataOf = (replica) => ({ name: `orders-${replica}`, labels: { app: 'orders' }, ownerReferences });

  /** Creates a replica's pod. With `isBroken`, the pod never becomes ready. */
  function create(replica, { isBroken = false } = {}) {
    const spec = {
      nodeSelector: { 'kubernetes.io/hostname': `peer-${replica}` },
      terminationGracePeriodSeconds: 1,
      readinessGates: isBroken ? [{ conditionType: 'example.com/recovered' }] : [],
      containers: [{ name: 'main', image: 'shoal/app:1' }],
      volumes: [{ name: 'data', persistentVolumeClaim: { claimName: `orders-${replica}` } }],
    };
    accepted(call('POST', pods, { metadata: metadataOf(replica), spec }), 201);
  }

  const removed = [];
  function remove(replica) {
    removed.push(replica);
    accepted(call('DELETE', `${pods}/orders-${replica}`), 200);
    scene.until('the pod is gone', () => call('GET', `${pods}/orders-${replica}`)?.status === 404, 30_000);
  }

  const label = (replica, labels) =>
    accepted(call('PATCH', `${pods}/orders-${replica}`, { metadata: { labels } }), 200);

  function addService(name, selector) {
    const service = { metadata: { name, ownerReferences }, spec: { selector, ports: [{ port: 5432 }] } };
    accepted(call('POST', '/api/v1/namespaces/default/services', service), 201);
  }

  const ready = () => scene.pods().filter((pod) => pod.metadata.labels?.app === 'orders' && isReady(pod)).length;
  const untilReady = (count) => scene.until(`${count} ready replicas`, () => ready() === count, 30_000);

  for (const replica of [1, 2, 3]) {
    const spec = { ...claimSpec(), storageClassName: undefined };
    accepted(call('POST', claims, { metadata: metadataOf(replica), spec }), 201);
    create(replica);
  }
  return { path: `${path}/orders`, ownerReferences, create, remove, removed, label, addService, ready, untilReady };
}
