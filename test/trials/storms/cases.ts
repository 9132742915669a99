// The storms. Each returns what it measured, and throws if the cluster doesn't answer as it should.

import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { assert } from '../../../cluster/assert.ts';
import { until } from '../../e2e/cluster.ts';
import { shapeCases } from './shapes.ts';
import { deployments } from './stage.ts';

const core = (resource) => `/api/v1/namespaces/default/${resource}`;
const noise = randomBytes(750_000).toString('base64');
/** Each differs from the others, so that no two can share their memory. */
const megabyte = (n) => String(n).padStart(8, '0') + noise.slice(8);
const inParallel = (clients, work) => Promise.all(Array.from({ length: clients }, work));
const range = (length, make) => Array.from({ length }, (_, n) => make(n));

export const cases = {
  /** A pod whose grace period ends after the last date that JavaScript knows. */
  grace: {
    async run(stage) {
      const patient = stage.sleepers('patient', 1, { terminationGracePeriodSeconds: 9_999_999_999_999 });
      await stage.leader.json('POST', deployments, patient);
      await stage.running('patient', 1);
      await stage.leader.json('PATCH', `${deployments}/patient`, { spec: { replicas: 0 } });
      await stage.running('patient', 0);
      await takesWrites(stage);
      return 'the Deployment was scaled to 0';
    },
  },

  /** One large object that is rewritten again and again, while clients begin to watch others of its kind. */
  hot: {
    async run(stage) {
      const updates = 500;
      const version = (n) => ({ metadata: { name: 'hot' }, data: { blob: megabyte(n) } });
      await stage.leader.json('POST', core('configmaps'), version(0));
      for (let n = 1; n <= updates; n++) {
        await stage.leader.json('PUT', core('configmaps/hot'), version(n));
        stage.leader.send('GET', core('configmaps?watch=1&labelSelector=other'), undefined, 600_000).catch(() => {});
      }
      await takesWrites(stage);
      return `${updates} updates of 1 MB`;
    },
  },

  /** A validation rule that takes a second for each object. */
  cel: {
    async run(stage) {
      const list = {
        type: 'array',
        maxItems: 300,
        items: { type: 'object', properties: { name: { type: 'string', maxLength: 16 } } },
        'x-kubernetes-validations': [{ rule: 'self.all(a, self.exists_one(b, a.name == b.name))' }],
      };
      const twelve = (value) => Object.fromEntries(range(12, (n) => [`list${n}`, value]));
      const openAPIV3Schema = { type: 'object', properties: { spec: { type: 'object', properties: twelve(list) } } };
      await stage.leader.json('POST', '/apis/apiextensions.k8s.io/v1/customresourcedefinitions', {
        metadata: { name: 'routes.example.test' },
        spec: {
          group: 'example.test',
          scope: 'Namespaced',
          names: { plural: 'routes', kind: 'Route' },
          versions: [{ name: 'v1', served: true, storage: true, schema: { openAPIV3Schema } }],
        },
      });
      const path = '/apis/example.test/v1/namespaces/default/routes';
      await until('the new kind', () => stage.leader.json('GET', path), 10_000);
      const spec = twelve(range(300, (n) => ({ name: `n${n}` })));
      const route = { apiVersion: 'example.test/v1', kind: 'Route', metadata: { generateName: 'r' }, spec };
      const slowestMs = await slowestReadDuring(stage, () =>
        inParallel(8, async () => {
          for (let n = 0; n < 2; n++) {
            const { status, body } = await stage.leader.send('POST', path, route, 120_000);
            assert(status === 201, `a valid object got ${status}: ${body}`);
          }
        }),
      );
      return `16 objects from 8 clients; the slowest read took ${slowestMs} ms`;
    },
  },

  /** Large objects, until no more are taken. */
  secrets: {
    fills: true,
    async run(stage) {
      const { stored, refusal } = await fill(stage);
      await takesWrites(stage);
      return `${stored} Secrets of 1 MB, then: ${refusal}`;
    },
  },

  /** Life in a full cluster, whose last member is small. */
  full: {
    smallestHeapMb: 200,
    async run(stage) {
      await stage.leader.json('POST', deployments, stage.sleepers('replaced', 1));
      const [victim] = await stage.running('replaced', 1);
      const { stored } = await fill(stage, 100);
      // What is left must not be enough for a pod.
      for (let bytes = 2 ** 19; bytes >= 2 ** 7; bytes /= 2) {
        const filler = { metadata: { generateName: 'filler-' }, data: { blob: noise.slice(0, bytes) } };
        while ((await stage.leader.send('POST', core('configmaps'), filler)).status === 201);
      }
      await stage.leader.json('DELETE', core(`pods/${victim.metadata.name}`));
      await stage.running('replaced', 1);
      const { problems } = await stage.follower.json('GET', '/shoal/v1/status');
      const said = problems.find(({ reason }) => reason === 'StateFull')?.message ?? '';
      assert(/secrets.*default.*host-3/.test(said), `status doesn't say what fills the state: ${said}`);

      await stage.restartAll();
      const late = await createSecret(stage.follower, stored + 10);
      assert(late.status === 503, `after a restart, one more Secret got ${late.status}`);
      await stage.leader.json('DELETE', core('secrets?labelSelector=storm'));
      const next = await createSecret(stage.follower, stored + 11);
      assert(next.status === 201, `after all were deleted, a Secret got ${next.status}`);
      return said;
    },
  },

  ...shapeCases,

  /** A NetworkPolicy with 1,000 ranges and 20 ports, on 30 pods. */
  policy: {
    docker: true,
    async run(stage) {
      await stage.leader.json('POST', deployments, stage.sleepers('guarded', 30));
      await stage.running('guarded', 30);
      const from = range(1_000, (n) => ({ ipBlock: { cidr: `172.${20 + (n >> 7)}.${2 * (n & 127)}.0/24` } }));
      const ports = range(20, (n) => ({ port: 10_000 + 2 * n }));
      let rules = 0;
      const slowestMs = await slowestReadDuring(stage, async () => {
        await stage.leader.json('POST', '/apis/networking.k8s.io/v1/namespaces/default/networkpolicies', {
          metadata: { name: 'offices' },
          spec: { podSelector: { matchLabels: { app: 'guarded' } }, ingress: [{ from, ports }] },
        });
        for (const peer of stage.peers) {
          const count = async (pattern) =>
            Number((await peer.run(['sh', '-c', `nft list ruleset | grep -c '${pattern}'`])).stdout);
          await until(`the policy on ${peer.name}`, async () => (await count('172.27.206.0')) > 0, 120_000);
          rules = Math.max(rules, await count('10038'));
        }
      });
      assert(rules < from.length, `one port is in ${rules} rules: ranges and ports are multiplied out`);
      return `one port is in ${rules} lines of the ruleset; the slowest read took ${slowestMs} ms`;
    },
  },
};

const createSecret = (api, n) =>
  api.send('POST', core('secrets'), {
    metadata: { name: `release-${n}`, labels: { storm: 'yes' } },
    data: { release: megabyte(n) },
  });

/** Through the leader and a follower at once. */
async function fill(stage, countMax = 1_000) {
  let sent = 0;
  let stored = 0;
  async function client(api) {
    while (sent < countMax) {
      const { status, body } = await createSecret(api, sent++);
      if (status === 201) stored += 1;
      else if (body.includes('state is full')) return JSON.parse(body).message;
      else assert(status === 429, `a Secret got ${status}: ${body}`);
    }
    throw new Error(`${countMax} Secrets of 1 MB were taken`);
  }
  const [refusal] = await Promise.all([client(stage.leader), client(stage.follower)]);
  return { stored, refusal };
}

async function takesWrites({ leader, follower }) {
  for (const [n, api] of [leader, follower].entries()) {
    await api.json('PATCH', '/api/v1/namespaces/default', { metadata: { labels: { written: `${n}` } } });
  }
}

async function slowestReadDuring(stage, work) {
  let slowestMs = 0;
  let isOver = false;
  async function read() {
    for (; !isOver; await sleep(100)) {
      const startMs = performance.now();
      await stage.leader.send('GET', '/api/v1/namespaces/default');
      slowestMs = Math.max(slowestMs, Math.round(performance.now() - startMs));
    }
  }
  await Promise.all([work().finally(() => (isOver = true)), read()]);
  return slowestMs;
}
