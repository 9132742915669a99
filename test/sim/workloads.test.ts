// The oracles of workloads: each silent where all is as a cluster's user would have it, and speaking by name
// where somebody goes without need, where replicas pile up, where a status or a history can't be believed.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { expectSame, resources } from '../../cluster/objects/objects.ts';
import type { Deployment, KubeObject, Node, Pod, Service } from '../../cluster/objects/types.ts';
import { objectKey } from '../../cluster/ids.ts';
import type { ObjectKey } from '../../cluster/ids.ts';
import { createRandom } from '../../cluster/random.ts';
import { createState } from '../../cluster/state/state.ts';
import { applyEntry } from '../../cluster/state/apply.ts';
import type { Op } from '../../cluster/state/types.ts';
import { createOutagesOracle } from '../../sim/world/check/controllers/outages.ts';
import type { OracleName } from '../../sim/world/check/oracle.ts';
import { misrouted } from '../../sim/world/check/network/ports.ts';
import type { Call, Result, UserClient } from '../../sim/swarm/users/client.ts';
import { startOperator } from '../../sim/swarm/users/operator.ts';
import { startReleaser } from '../../sim/swarm/users/releaser.ts';
import { create, entryOf, namespace, node, nodeKey, pod, podKey, podOf, stage } from './stage.ts';

type Changed = (object: KubeObject) => object;

/** Commands one after the other, each at the next index. */
function play() {
  const { checker, commit, said } = stage();
  let at = 0;
  const stored = (key: ObjectKey): KubeObject => checker.history.state.objects.get(key) as KubeObject;
  return {
    said,
    byUser(...ops: Op[]): void { commit(entryOf((at += 1), ops)); },
    byLeader(...ops: Op[]): void { commit(entryOf((at += 1), ops, { fence: 1 })); },
    change(key: ObjectKey, change: Changed): Op {
      const seen = stored(key), object = { ...seen, ...change(seen) } as KubeObject;
      return { op: 'update', key, object, expect: expectSame(seen) };
    },
  };
}

const asking = (cpu: string, more: object = {}): Partial<Pod['spec']> =>
  ({ containers: [{ name: 'app', image: 'app:1', resources: { requests: { cpu } } }], ...more });
const leaves = (reason: string): Changed => ({ metadata, status }: KubeObject & { status?: object }) => ({
  metadata: { ...metadata, deletionTimestamp: '2026-01-01T00:00:00Z', deletionGracePeriodSeconds: 9 },
  status: { ...status, conditions: [{ type: 'DisruptionTarget', status: 'True', reason }] },
});
const preempted = leaves('PreemptionByScheduler');
const promised: Changed = () => ({ status: { nominatedNodeName: 'n' } });
const placed = (name: string): Changed => (one) => ({ spec: { ...(one as Pod).spec, nodeName: name } });
const ready = { conditions: [{ type: 'Ready', status: 'True' }] };

function made(op: Op, metadata: object, more: object = {}): Op {
  if (op.op !== 'create') throw new Error('only what is made');
  return { ...op, object: { ...op.object, ...more, metadata: { ...op.object.metadata, ...metadata } } };
}

const controlled = (op: Op, kind: string, uid: string): Op =>
  made(op, { ownerReferences: [{ apiVersion: 'apps/v1', kind, name: uid, uid, controller: true }] });

// ── the scheduler ────────────────────────────────────────────────────────────────────────────────────────

test('makes-room-in-need: one of two would have been enough', () => {
  const after = (...victims: readonly string[]): readonly OracleName[] => {
    const { said, byUser, byLeader, change } = play();
    byUser(namespace, node('n'), pod('one', 'n', asking('300m')), pod('two', 'n', asking('300m')));
    byUser(pod('first', '', asking('600m', { priority: 9 })));
    byLeader(change(podKey('first'), promised), ...victims.map((name) => change(podKey(name), preempted)));
    return said;
  };
  assert.equal(after('one'), []);
  assert.equal(after('one', 'two'), ['makes-room-in-need']);
});

test('makes-room-in-need: the room is given to somebody lesser, who has to go again', () => {
  const { said, byUser, byLeader, change } = play();
  byUser(namespace, node('n'), pod('old', 'n'), pod('first', '', asking('600m', { priority: 9 })));
  byLeader(change(podKey('first'), promised), change(podKey('old'), preempted));
  byUser({ op: 'delete', key: podKey('old') });
  byUser(pod('late', ''), pod('small', '', asking('100m')));
  byLeader(change(podKey('small'), placed('n')));
  byLeader(change(podKey('late'), placed('n')));
  assert.equal(said, [], 'it may have been on its way to another node');
  byLeader(change(podKey('late'), preempted), change(podKey('first'), promised));
  assert.equal(said, ['makes-room-in-need']);
});

test('makes-room-in-need: a pod without requests takes none of the room', () => {
  const { said, byUser, byLeader, change } = play();
  byUser(namespace, node('n'), pod('old', 'n'), pod('first', '', asking('600m', { priority: 9 })));
  byLeader(change(podKey('first'), promised));
  byUser(pod('daemon', '', asking('0')));
  byLeader(change(podKey('daemon'), placed('n')));
  byLeader(change(podKey('old'), preempted), change(podKey('first'), promised));
  assert.equal(said, []);
});

test('spreads-out: a third one beside two, and an open node has none', () => {
  const after = (unschedulable: boolean): readonly OracleName[] => {
    const { said, byUser, byLeader, change } = play(), names = ['one', 'two', 'three'];
    byUser(namespace, node('m'), node('n'));
    byLeader(...['m', 'n'].map((name) => change(nodeKey(name), (one) =>
      ({ status: { ...(one as Node).status, ...ready } }))));
    byUser(change(nodeKey('m'), () => ({ spec: { unschedulable } })));
    byUser(...names.map((name) => controlled(pod(name, '', asking('100m')), 'ReplicaSet', 'web')));
    for (const name of names) byLeader(change(podKey(name), placed('n')));
    return said;
  };
  assert.equal(after(true), []);
  assert.equal(after(false), ['spreads-out']);
});

test('no-over-commit: two pods want one port of a machine, on all addresses and on one', () => {
  const asked = (hostIP: string, hostPort: number): readonly OracleName[] => {
    const { said, byUser } = play();
    const on = (port: object) => ({ containers: [{ name: 'app', image: 'a', ports: [port] }] }) as never;
    byUser(namespace, node('n'), pod('one', 'n', on({ containerPort: 1, hostPort: 80, hostIP: '10.0.0.1' })));
    byUser(pod('two', 'n', on({ containerPort: 1, hostPort, hostIP })));
    return said;
  };
  assert.equal(asked('10.0.0.2', 80), []);
  assert.equal(asked('', 81), []);
  assert.equal(asked('', 80), ['no-over-commit']);
});

// ── who has to leave ─────────────────────────────────────────────────────────────────────────────────────

test('tolerated-as-told: nobody goes for the silence of a node while every node is silent', () => {
  const evicted = (afterMs: number, key: string): readonly OracleName[] => {
    const said: OracleName[] = [], state = createState();
    let nowMs = 0;
    const history = { objectAt: () => null, after: () => [] };
    const oracle = createOutagesOracle((name) => { said.push(name); }, history, () => nowMs);
    const run = (at: number, ...ops: Op[]): void => {
      const entry = entryOf(at, ops, { fence: 1 });
      oracle.wrote(entry);
      oracle.applied(0, state, entry, applyEntry(state, entry).changes);
    };
    const taints = [{ key, effect: 'NoExecute' }];
    run(1, namespace, made(node('n'), {}, { spec: { taints } }), pod('one', 'n'));
    nowMs = afterMs;
    const one = state.objects.get(podKey('one')) as KubeObject;
    const object = { ...one, ...leaves('DeletionByTaintManager')(one) } as KubeObject;
    run(2, { op: 'update', key: podKey('one'), object });
    return said;
  };
  assert.equal(evicted(1_000, 'node.kubernetes.io/not-ready'), [], 'it may have been decided before');
  assert.equal(evicted(9_000, 'example.com/broken'), []);
  assert.equal(evicted(9_000, 'node.kubernetes.io/not-ready'), ['tolerated-as-told']);
});

const budgetKey = objectKey(resources.podDisruptionBudgets, 'default', 'web');
const budgetOf = (spec: object, status: object): Op => create(budgetKey, {
  apiVersion: 'policy/v1', kind: 'PodDisruptionBudget', spec: { selector: {}, ...spec }, status,
} as never);

test('evicts-within-budget: a pod that is not ready stays where too few others are well', () => {
  const evicted = (currentHealthy: number): readonly OracleName[] => {
    const { said, byUser, change } = play();
    byUser(namespace, node('a'), budgetOf({ minAvailable: 1 }, { currentHealthy, desiredHealthy: 1 }));
    byUser(pod('one', 'a'));
    byUser(change(podKey('one'), () => ({ status: { phase: 'Running' } })));
    byUser(change(podKey('one'), leaves('EvictionByEvictionAPI')));
    return said;
  };
  assert.equal(evicted(1), []);
  assert.equal(evicted(0), ['evicts-within-budget']);
});

// ── what is told ─────────────────────────────────────────────────────────────────────────────────────────

const setKey = objectKey(resources.replicaSets, 'default', 'web');
const template = { spec: { containers: [{ name: 'app', image: 'app:2' }] } };
const set = create(setKey, {
  apiVersion: 'apps/v1', kind: 'ReplicaSet', spec: { replicas: 3, selector: {}, template },
} as never, 'web');

test('told-as-it-was: what a budget can spare follows from what there should be', () => {
  const told = (disruptionsAllowed: number, currentHealthy: number): readonly OracleName[] => {
    const { said, byUser, byLeader, change } = play(), names = ['one', 'two', 'three'];
    const none = { disruptionsAllowed: 0, currentHealthy: 0, desiredHealthy: 0, expectedPods: 0 };
    byUser(namespace, node('a'), set, budgetOf({ maxUnavailable: 1 }, none));
    byUser(...names.map((name) => controlled(pod(name, 'a', asking('1m')), 'ReplicaSet', 'web')));
    byUser(...names.map((name) => change(podKey(name), () => ({ status: { phase: 'Running', ...ready } }))));
    byUser(change(podKey('one'), () => ({ status: { phase: 'Running' } })));
    byLeader(change(budgetKey, ({ metadata }) => ({
      status: { ...none, disruptionsAllowed, currentHealthy, observedGeneration: metadata.generation },
    })));
    return said;
  };
  assert.equal(told(1, 3), [], 'so it was a moment ago');
  assert.equal(told(0, 2), []);
  assert.equal(told(1, 2), ['told-as-it-was']);
});

test('told-as-it-was: the old Endpoints offer whom the slices offer', () => {
  const { said, byUser, byLeader, change } = play();
  const endpointsKey = objectKey(resources.endpoints, 'default', 'web');
  const sliceKey = objectKey(resources.endpointSlices, 'default', 'web-1');
  const offering = (...ips: string[]) => ({ subsets: [{ addresses: ips.map((ip) => ({ ip })) }] });
  const slice = (one: boolean, two: boolean) => ({
    endpoints: [
      { addresses: ['1'], conditions: { ready: one } }, { addresses: ['2'], conditions: { ready: two } },
    ],
  });
  const first = create(sliceKey, {
    apiVersion: 'discovery.k8s.io/v1', kind: 'EndpointSlice', addressType: 'IPv4', ...slice(true, false),
  } as never);
  byUser(namespace, made(first, { labels: { 'kubernetes.io/service-name': 'web' } }));
  byLeader(create(endpointsKey, { apiVersion: 'v1', kind: 'Endpoints', ...offering('1') } as never));
  byLeader(change(sliceKey, () => slice(false, true)));
  byLeader(change(endpointsKey, () => offering('2')));
  assert.equal(said, []);
  byLeader(change(endpointsKey, () => offering('1', '2')));
  assert.equal(said, ['told-as-it-was']);
});

test('releases-hold: a rollout is said to be done before its pods are ready', () => {
  const told = (wellBefore: boolean): readonly OracleName[] => {
    const { said, byUser, byLeader, change } = play();
    const webKey = objectKey(resources.deployments, 'default', 'web');
    const spec = { replicas: 1, strategy: { type: 'Recreate' }, selector: {}, template };
    const web = { apiVersion: 'apps/v1', kind: 'Deployment', spec };
    byUser(namespace, node('a'), create(webKey, web as never, 'd'));
    byUser(controlled(set, 'Deployment', 'd'), controlled(pod('one', 'a'), 'ReplicaSet', 'web'));
    if (wellBefore) byUser(change(podKey('one'), () => ({ status: { phase: 'Running', ...ready } })));
    byLeader(change(webKey, ({ metadata: { generation } }) => ({
      status: { observedGeneration: generation, replicas: 1, updatedReplicas: 1, availableReplicas: 1 },
    })));
    return said;
  };
  assert.equal(told(true), []);
  assert.equal(told(false), ['releases-hold']);
});

test('each port of a Service leads to its own program', () => {
  const ports = [{ port: 80, targetPort: 8080 }, { name: 'metrics', port: 90, targetPort: 'metrics' }];
  const service = { spec: { clusterIP: '10.0.0.1', ports } } as unknown as Service;
  const containers = [{ name: 'app', image: 'a', ports: [{ name: 'metrics', containerPort: 9100 }] }];
  const one = { ...podOf('one', 'n'), spec: { containers }, status: { podIP: '1' } } as Pod;
  const routes = (to: number) => [[80, 8080], [90, to]].map(([port = 0, target = 0]) => ({
    name: '', protocol: 'TCP' as const, clusterIP: '10.0.0.1', port, nodePort: 0,
    backends: [{ ip: '1', port: target }],
  }));
  assert.is(misrouted(service, [one], routes(9100)), null);
  assert.is(misrouted(service, [one], routes(8080)), 'port 90 goes to 1:8080; expected 1:9100');
});

// ── what users see ───────────────────────────────────────────────────────────────────────────────────────

/** A user's time passes as fast as it can; `answer` is the cluster. */
function live(
  start: (client: UserClient, nowMs: () => number) => void, answer: (call: Call) => Partial<Result>,
): void {
  const pending: (() => void)[] = [];
  let nowMs = 0;
  start({
    name: 'user', random: createRandom(5), mark() { /* Nobody counts. */ },
    later: (_, work) => { pending.push(work); },
    call: (call, done) => done({
      status: 200, object: {} as KubeObject, warning: null, peer: 'peer-1', ...answer(call),
    }),
    watch: () => ({ close() { /* There is none. */ } }), stream: (_, __, { none }) => none(),
  }, () => nowMs);
  for (; nowMs < 500; nowMs += 1) pending.shift()?.();
}

test('cordon-lasts: somebody else opens the node', () => {
  const judged = (opens: boolean): readonly OracleName[] => {
    const said: OracleName[] = [], of = (unschedulable: boolean, resourceVersion: string) =>
      ({ metadata: { name: 'n', uid: 'n', resourceVersion }, spec: {
        unschedulable, taints: unschedulable ? [{ key: 'example.com/mending', effect: 'NoSchedule' }] : [],
      } }) as unknown as Node;
    const later = { key: nodeKey('n'), type: 'MODIFIED', object: of(!opens, '8') } as never;
    const history = { objectAt: () => of(true, '7'), after: () => [later] };
    live((client, nowMs) => startOperator(client, {
      nodes: ['n'], history, report: (name) => said.push(name), untilMs: 10, nowMs,
    }), () => ({ object: of(true, '7') }));
    return said;
  };
  assert.equal(judged(false), []);
  assert.is(judged(true)[0], 'cordon-lasts');
});

test('releases-hold: who takes a release back gets what ran before', () => {
  const judged = (forgets: 'the oldest' | 'the last'): readonly OracleName[] => {
    const said: OracleName[] = [], revisions = new Map<string, number>();
    let image = '', revision = 0;
    const specOf = (of: string) => ({ replicas: 1, template: { spec: { containers: [{ image: of }] } } });
    live((client, nowMs) => startReleaser(client, {
      name: 'web', cpuMilli: 1, report: (name) => said.push(name), untilMs: 400, nowMs,
    }), ({ method, path, body }) => {
      if (path.endsWith('replicasets')) {
        const ownerReferences = [{ name: 'web', controller: true }];
        const items = [...revisions].map(([of, at]) => ({ spec: specOf(of), metadata: {
          ownerReferences, annotations: { 'deployment.kubernetes.io/revision': String(at) },
        } }));
        return { object: { items } as never };
      }
      if (method !== 'GET' && !path.endsWith('scale')) {
        image = (body as Deployment).spec.template.spec.containers[0]?.image ?? '';
        revisions.set(image, (revision += 1));
        const old = [...revisions].filter(([of]) => of !== image).sort(([, one], [, two]) => one - two);
        const gone = forgets === 'the oldest' ? old[0] : old.at(-1);
        if (old.length > 1 && gone !== undefined) revisions.delete(gone[0]);
      }
      const status = { replicas: 1, updatedReplicas: 1, availableReplicas: 1 };
      if (image === '') return { status: 404 };
      return { object: { metadata: {}, spec: specOf(image), status } as never };
    });
    return said;
  };
  assert.equal(judged('the oldest'), []);
  assert.is(judged('the last')[0], 'releases-hold');
});

test.run();
