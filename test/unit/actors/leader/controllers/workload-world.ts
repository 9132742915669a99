// A leader world with ready nodes, driven with plain objects. Each action lets the controllers settle.

import * as assert from 'uvu/assert';
import { get, list } from '../../../../../cluster/state/query.ts';
import { addNode, create, createWorld, keyAt, kubelet, patch, remove, resourceOf } from '../leader-world.ts';

export function createCluster(nodes = 3) {
  const world = createWorld();
  const settle = () => world.run(500);
  const succeed = (error) => {
    assert.is(error, '');
    settle();
  };
  const all = (plural) => list(world.state, resourceOf(plural));
  world.lead();
  for (let n = 1; n <= nodes; n++) addNode(world, n);
  settle();
  return {
    world, all,
    get: (plural, name) => get(world.state, keyAt(resourceOf(plural), name, 'default')),
    names: (plural) => all(plural).map(({ metadata }) => metadata.name),
    terminating: () => all('pods').filter((pod) => pod.metadata.deletionTimestamp).map((pod) => pod.metadata.name),
    events: (reason) => all('events').filter((event) => event.reason === reason).map(({ message }) => message),
    create: (...objects) => succeed(objects.map((object) => create(world, JSON.stringify(object))).join('')),
    patch: (plural, name, change, namespace) => succeed(patch(world, plural, name, JSON.stringify(change), namespace)),
    remove: (plural, name, how) => succeed(remove(world, plural, name, how)),
    /** In each round, terminating pods stop and scheduled pods become ready. */
    kubelet(rounds = 1) {
      for (let round = 0; round < rounds; round++) {
        kubelet(world, Infinity);
        settle();
      }
    },
    assertQuiet() {
      world.run(2_000);
      const before = world.submitted();
      world.run(60_000);
      assert.is(world.submitted(), before, 'the controllers keep writing');
    },
  };
}

export const podSpec = (image = 'app:1') => ({ containers: [{ name: 'app', image }] });

export const withImage = (image) => ({ spec: { template: { spec: podSpec(image) } } });

export const workload = (kind, name, spec = {}, pod = {}) => ({
  apiVersion: 'apps/v1', kind, metadata: { name },
  spec: {
    selector: { matchLabels: { app: name } },
    template: { metadata: { labels: { app: name } }, spec: { ...podSpec(), ...pod } },
    ...spec,
  },
});

export const barePod = (name, spec = {}) =>
  ({ apiVersion: 'v1', kind: 'Pod', metadata: { name }, spec: { ...podSpec(), ...spec } });

export const claimSpec = (size = '1Gi') =>
  ({ accessModes: ['ReadWriteOnce'], resources: { requests: { storage: size } } });
