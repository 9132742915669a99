// A leader world with ready nodes, driven with plain objects. Each action lets the controllers settle.

import * as assert from 'uvu/assert';
import { handle } from '../../../../../cluster/api/handle.ts';
import { get, list } from '../../../../../cluster/state/query.ts';
import { createState } from '../../../../../cluster/state/state.ts';
import { addNode, create, createWorld, keyAt, kubelet, patch, remove, resourceOf } from '../leader-world.ts';

export function createCluster(nodes = 3, state = createState()) {
  const world = createWorld(state);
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
    world,
    all,
    get: (plural, name) => get(world.state, keyAt(resourceOf(plural), name, 'default')),
    names: (plural) => all(plural).map(({ metadata }) => metadata.name),
    terminating: () =>
      all('pods')
        .filter((pod) => pod.metadata.deletionTimestamp)
        .map((pod) => pod.metadata.name),
    events: (reason) =>
      all('events')
        .filter((event) => event.reason === reason)
        .map(({ message }) => message),
    create: (...objects) => succeed(objects.map((object) => create(world, JSON.stringify(object))).join('')),
    patch: (plural, name, change, namespace) => succeed(patch(world, plural, name, JSON.stringify(change), namespace)),
    remove: (plural, name, how) => succeed(remove(world, plural, name, how)),
    /** A request to the API. Returns the status code and, for an error, its message. */
    request(method, url, body, type = 'application/json') {
      const answer = request(world, method, url, body, type);
      settle();
      return answer.status < 400 ? `${answer.status}` : `${answer.status} ${JSON.parse(answer.body).message}`;
    },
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

function request(world, method, url, body, type) {
  const [path, query = ''] = url.split('?'),
    { newUid: uid, wallMs } = world.services;
  const result = handle(
    {
      id: 'request',
      method,
      path,
      query,
      headers: { 'content-type': type, 'user-agent': 'test' },
      body: body === undefined ? null : new TextEncoder().encode(JSON.stringify(body)),
      user: { name: 'admin', groups: ['system:masters', 'system:authenticated'] },
    },
    world.state,
    { nowWallMs: wallMs(), uid, suffix: () => 'bcdfg', peer: { ready: true, notReadyReason: '', serverAddress: '' } },
  );
  return result.type === 'command' ? result.pending.render(world.write(result.ops)) : result.response;
}

export const podSpec = (image = 'app:1') => ({ containers: [{ name: 'app', image }] });

export const withImage = (image) => ({ spec: { template: { spec: podSpec(image) } } });

export const workload = (kind, name, spec = {}, pod = {}) => ({
  apiVersion: 'apps/v1',
  kind,
  metadata: { name },
  spec: {
    selector: { matchLabels: { app: name } },
    template: { metadata: { labels: { app: name } }, spec: { ...podSpec(), ...pod } },
    ...spec,
  },
});

export const barePod = (name, spec = {}) => ({
  apiVersion: 'v1',
  kind: 'Pod',
  metadata: { name },
  spec: { ...podSpec(), ...spec },
});

export const claimSpec = (size = '1Gi') => ({
  accessModes: ['ReadWriteOnce'],
  resources: { requests: { storage: size } },
});
