// Where spares go in a cluster that is too large to compare all nodes.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { chooseHolders } from '../../../../../actors/leader/controllers/images/spare-holders.ts';
import { spareLimits } from '../../../../../cluster/limits/spare-images.ts';
import { keyOf, resources } from '../../../../../cluster/objects/objects.ts';
import { workerLabel } from '../../../../../cluster/objects/records/nodes/workers.ts';
import { place } from '../../../../../cluster/state/indexes.ts';
import { contentsOf, createState } from '../../../../../cluster/state/state.ts';
import { objectsVisited } from '../../../../../cluster/state/work.ts';
import { zoneLabel } from '../../../../../cluster/objects/network/node-network.ts';

const size = 600;
const pool = ['node-17', 'node-333'];

function podOn(nodeName, app, spec = {}) {
  const containers = [{ name: 'main', image: `example/${app}:1`, resources: { requests: { cpu: '1' } } }];
  const metadata = { namespace: 'default', name: `${app}-${nodeName}`, uid: `${app}-${nodeName}`, labels: { app } };
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata,
    spec: { nodeName, containers, ...spec },
    status: { phase: 'Running' },
  };
}

/** Workers with room for one pod, and the tainted member `node-0`. `edit` changes each node, and returns its pods. */
function clusterOf(edit = () => []) {
  const state = { ...contentsOf(createState()) };
  for (let number = 0; number < size; number++) {
    const name = `node-${number}`;
    const labels = { host: name, [zoneLabel]: `zone-${number % 3}`, ...(number > 0 && { [workerLabel]: 'true' }) };
    const node = {
      apiVersion: 'v1',
      kind: 'Node',
      metadata: { name, labels: pool.includes(name) ? { ...labels, pool: 'small' } : labels },
      spec: { taints: number === 0 ? [{ key: 'member', effect: 'NoSchedule' }] : [] },
      status: {
        allocatable: { cpu: '1', memory: '1Gi' },
        conditions: [{ type: 'Ready', status: 'True' }],
        nodeInfo: { architecture: 'amd64', containerRuntimeVersion: 'containerd://2' },
      },
    };
    for (const pod of edit(node) ?? []) place(state, keyOf(resources.pods, pod), pod);
    place(state, keyOf(resources.nodes, node), node);
  }
  return state;
}

const holdersOf = (state, spec, { needsPullSecret = false, before = [], nowWallMs = 0 } = {}) =>
  chooseHolders(state, { pods: [podOn('node-1', 'web', spec)], needsPullSecret }, before, nowWallMs);
const names = (holders) => holders.map(({ node }) => node);
const isOutside = ({ metadata }) => !pool.includes(metadata.name);
const required = (kind, app) => ({
  affinity: {
    [kind]: {
      requiredDuringSchedulingIgnoredDuringExecution: [
        { topologyKey: 'host', labelSelector: { matchLabels: { app } } },
      ],
    },
  },
});

test('a small pool is found without reading the other nodes', () => {
  const state = clusterOf();
  const nodeSelectorTerms = [{ matchExpressions: [{ key: 'pool', operator: 'In', values: ['small', 'absent'] }] }];
  const affinity = { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms } } };
  for (const spec of [{ nodeSelector: { pool: 'small' } }, { affinity }]) {
    const before = objectsVisited();
    assert.equal(names(holdersOf(state, spec)), pool);
    assert.ok(objectsVisited() - before < size / 10);
  }
});

test('a pod that may run in two zones gets its spares in the other one', () => {
  const state = clusterOf();
  const nodeSelectorTerms = [{ matchExpressions: [{ key: zoneLabel, operator: 'In', values: ['zone-1', 'zone-2'] }] }];
  const affinity = { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms } } };
  for (let app = 0; app < 20; app++) {
    const workload = { pods: [podOn('node-1', `app-${app}`, { affinity })], needsPullSecret: false };
    const zones = names(chooseHolders(state, workload, [], 0)).map((name) => Number(name.slice(5)) % 3);
    assert.equal(zones, [2, 2]);
  }
});

test('the only nodes without a taint are found', () => {
  const state = clusterOf((node) => {
    if (isOutside(node)) node.spec.taints = [{ key: 'reserved', effect: 'NoSchedule' }];
  });
  const before = objectsVisited();
  assert.equal(names(holdersOf(state, {})), pool);
  assert.ok(objectsVisited() - before < size / 10);
});

test('where hardly any node suits, one review reads a few, and later reviews find those that do', () => {
  const state = clusterOf((node) => {
    if (isOutside(node)) node.metadata.labels.old = 'true';
  });
  const nodeSelectorTerms = [{ matchExpressions: [{ key: 'old', operator: 'DoesNotExist' }] }];
  const affinity = { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms } } };
  let before = [];
  for (let review = 0; review < 30; review++) {
    const visited = objectsVisited();
    before = holdersOf(state, { affinity }, { before, nowWallMs: review * spareLimits.reviewMs });
    assert.ok(objectsVisited() - visited < size / 3);
  }
  assert.equal(names(before), pool);
});

test('required affinity, and anti-affinity in both directions, are respected', () => {
  const beside = (belongs, spec) =>
    clusterOf((node) => {
      node.status.allocatable.cpu = '2';
      return belongs(node) ? [podOn(node.metadata.name, 'other', spec)] : [];
    });
  assert.equal(
    names(
      holdersOf(
        beside((node) => !isOutside(node)),
        required('podAffinity', 'other'),
      ),
    ),
    pool,
  );
  assert.equal(names(holdersOf(beside(isOutside), required('podAntiAffinity', 'other'))), pool);
  assert.equal(names(holdersOf(beside(isOutside, required('podAntiAffinity', 'web')), {})), pool);
});

test('an anti-affinity reaches into other namespaces only if it names them', () => {
  const holdersBeside = (more) => {
    const affinity = (app) => {
      const spec = required('podAntiAffinity', app);
      Object.assign(spec.affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution[0], more);
      return spec;
    };
    const abroad = (spec) =>
      clusterOf((node) => {
        node.status.allocatable.cpu = '2';
        const pod = podOn(node.metadata.name, 'other', spec);
        return isOutside(node) ? [{ ...pod, metadata: { ...pod.metadata, namespace: 'abroad' } }] : [];
      });
    return [names(holdersOf(abroad(), affinity('other'))), names(holdersOf(abroad(affinity('web')), {}))];
  };
  const free = names(holdersOf(clusterOf(), {}));
  assert.equal(holdersBeside({}), [free, free]);
  assert.equal(holdersBeside({ namespaceSelector: { matchLabels: { team: 'none' } } }), [free, free]);
  assert.equal(holdersBeside({ namespaceSelector: {} }), [pool, pool]);
  assert.equal(holdersBeside({ namespaces: ['abroad', 'default'] }), [pool, pool]);
});

test("hollow workers change no user's spares, and no real node holds theirs", () => {
  const real = ['node-0', 'node-1', ...pool];
  const state = clusterOf(({ metadata, status }) => {
    if (!real.includes(metadata.name)) status.nodeInfo.containerRuntimeVersion = 'hollow://1';
  });
  assert.equal(names(holdersOf(state, {})), ['node-0', ...pool]);
  const pods = [podOn('node-2', 'load', { containers: [{ name: 'main', image: 'shoal.dev/hollow:1' }] })];
  const holders = names(chooseHolders(state, { pods, needsPullSecret: false }, [], 0));
  assert.equal([holders.length, holders.filter((name) => real.includes(name))], [2, []]);
});

test('reviews find the last room in a full cluster, and then keep it', () => {
  const state = clusterOf((node) => (isOutside(node) ? [podOn(node.metadata.name, 'other')] : []));
  let before = [];
  for (let review = 0; review < 100; review++) {
    before = holdersOf(state, {}, { before, nowWallMs: review * spareLimits.reviewMs });
    assert.is(before.length, 2);
  }
  assert.equal(names(before), pool);
});

test('a member keeps a spare only of an image that needs a pull secret', () => {
  const state = clusterOf();
  const open = names(holdersOf(state, {}));
  assert.is(open.length, 2);
  assert.not.ok(open.includes('node-0'));
  assert.equal(names(holdersOf(state, {}, { needsPullSecret: true })), ['node-0', ...open]);
});

test.run();
