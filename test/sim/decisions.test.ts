// The oracles of what the leader's actors and the kubelets decide: silent where the decision was right upon
// some state since they looked, and speaking where it was wrong upon all of them.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { expectSame, resources } from '../../cluster/objects/objects.ts';
import type { KubeObject, Pod } from '../../cluster/objects/types.ts';
import { objectKey } from '../../cluster/ids.ts';
import type { ObjectKey } from '../../cluster/ids.ts';
import type { ContainerFact, RuntimeCall } from '../../cluster/ports.ts';
import { applyEntry } from '../../cluster/state/apply.ts';
import { createState } from '../../cluster/state/state.ts';
import type { State } from '../../cluster/state/state.ts';
import type { Op } from '../../cluster/state/types.ts';
import { encodeMessage } from '../../cluster/wire.ts';
import { createContainersOracle } from '../../sim/world/check/pods/containers.ts';
import { createEndingsOracle } from '../../sim/world/check/pods/endings.ts';
import type { OracleName } from '../../sim/world/check/oracle.ts';
import { createReadsOracle } from '../../sim/world/check/log/reads.ts';
import { a, b, create, entryOf, namespace, node, nodeKey, noop, pod, podKey, podOf, stage } from './stage.ts';

type Change = (object: KubeObject) => object;

/** Commands one after the other, each at the next index. */
function play() {
  const { checker, commit, said } = stage(), { history } = checker;
  let at = 0;
  const stored = (key: ObjectKey): KubeObject => history.state.objects.get(key) as KubeObject;
  const run = (fence: number | undefined, ...ops: Op[]): void => {
    commit(entryOf((at += 1), ops, fence === undefined ? {} : { fence }));
  };
  return {
    checker, said, stored,
    byUser: (...ops: Op[]) => run(undefined, ...ops),
    byLeader: (...ops: Op[]) => run(1, ...ops),
    /** An update of the object as it was at `seen`, now without it. */
    change(key: ObjectKey, change: Change, seen = stored(key)): Op {
      const object = { ...stored(key), ...change(stored(key)) } as KubeObject;
      return { op: 'update', key, object, expect: expectSame(seen) };
    },
  };
}

const owned = (op: Op, kind: string, uid: string, change: object = {}): Op => {
  if (op.op !== 'create') throw new Error('only what is made');
  const ownerReferences = [{ apiVersion: 'apps/v1', kind, name: uid, uid, controller: true }];
  return { ...op, object: { ...op.object, ...change, metadata: { ...op.object.metadata, ownerReferences } } };
};

// ── the scheduler ────────────────────────────────────────────────────────────────────────────────────────

test('placed-where-open: not where it was closed all the time since the pod was seen', () => {
  const { said, byUser, byLeader, change } = play();
  const cordoned = (unschedulable: boolean): Op => change(nodeKey('n'), () => ({ spec: { unschedulable } }));
  const bind = (name: string): Op => change(podKey(name), (one) =>
    ({ spec: { ...(one as Pod).spec, nodeName: 'n' } }));
  const small = { containers: [{ name: 'app', image: 'app:1' }] };
  byUser(namespace, node('n'));
  byUser(pod('early', '', small), pod('second', '', small));
  byUser(cordoned(true));
  byLeader(bind('early'));
  assert.equal(said, [], 'it was open when the pod was seen');
  byUser(pod('late', '', small));
  byUser(cordoned(false));
  byLeader(bind('late'));
  assert.equal(said, [], 'it was opened meanwhile');
  byUser(cordoned(true));
  byUser(pod('wrong', '', small));
  byLeader(bind('wrong'));
  assert.equal(said, ['placed-where-open']);
});

test('preempts-lower-only: for one of a higher priority that waits for the node', () => {
  const preempted = (priority: number, nominatedNodeName: string): readonly OracleName[] => {
    const { said, byUser, byLeader, change } = play();
    byUser(namespace, node('n'), pod('old', 'n', { priority: 5 } as Partial<Pod['spec']>));
    byUser(pod('new', '', { priority } as Partial<Pod['spec']>));
    const conditions = [{ type: 'DisruptionTarget', status: 'True', reason: 'PreemptionByScheduler' }];
    byLeader(change(podKey('old'), (one) => ({
      status: { conditions }, metadata: { ...one.metadata, deletionTimestamp: '2026-01-01T00:00:00Z' },
    })), change(podKey('new'), () => ({ status: { nominatedNodeName } })));
    return said;
  };
  assert.equal(preempted(6, 'n'), []);
  assert.equal(preempted(5, 'n'), ['preempts-lower-only']);
  assert.equal(preempted(6, 'm'), ['preempts-lower-only']);
});

test('tolerated-as-told: a pod has the time that it bears a taint for', () => {
  const evicted = (afterS: number, tolerationSeconds: number | undefined): readonly OracleName[] => {
    const { said, byUser, byLeader, change } = play(), at = (s: number): string =>
      `2026-01-01T00:00:${String(s).padStart(2, '0')}Z`;
    const tolerations = [{ key: 'down', operator: 'Exists', tolerationSeconds }];
    byUser(namespace, node('n'), pod('one', 'n', { tolerations } as Partial<Pod['spec']>));
    const taints = [{ key: 'down', effect: 'NoExecute', timeAdded: at(10) }];
    byLeader(change(nodeKey('n'), () => ({ spec: { taints } })));
    // So that it is certain that the taint was seen.
    byLeader(change(podKey('one'), () => ({ status: { phase: 'Running' } })));
    const conditions = [{ type: 'DisruptionTarget', status: 'True', reason: 'DeletionByTaintManager' }];
    byLeader(change(podKey('one'), ({ metadata }) => ({
      status: { conditions },
      metadata: { ...metadata, deletionTimestamp: at(afterS + 3), deletionGracePeriodSeconds: 3 },
    })));
    return said;
  };
  assert.equal(evicted(15, 5), []);
  assert.equal(evicted(12, 5), ['tolerated-as-told']);
  assert.equal(evicted(59, undefined), ['tolerated-as-told'], 'it bears it for ever');
});

// ── controllers ──────────────────────────────────────────────────────────────────────────────────────────

const webKey = objectKey(resources.deployments, 'default', 'web');
const setKey = (name: string): ObjectKey => objectKey(resources.replicaSets, 'default', name);

const deployment = (strategy: object): Op => create(webKey, {
  apiVersion: 'apps/v1', kind: 'Deployment', spec: { replicas: 4, strategy, selector: {}, template: {} },
} as never, 'web');

function set(name: string, replicas: number, availableReplicas: number): Op {
  const made = create(setKey(name), { apiVersion: 'apps/v1', kind: 'ReplicaSet' }, name);
  const op = owned(made, 'Deployment', 'web', {
    spec: { replicas, selector: {}, template: {} }, status: { replicas, availableReplicas },
  });
  if (op.op !== 'create') throw new Error('unreachable');
  const annotations = { 'deployment.kubernetes.io/desired-replicas': '4' };
  return { ...op, object: { ...op.object, metadata: { ...op.object.metadata, annotations } } };
}

const sized = (replicas: number): Change => () => ({ spec: { replicas, selector: {}, template: {} } });

// ── Jobs ─────────────────────────────────────────────────────────────────────────────────────────────────

const jobKey = objectKey(resources.jobs, 'default', 'sum');

const podOfJob = (name: string): Op =>
  owned(pod(name, 'n', { containers: [{ name: 'c', image: 'c:1' }] }), 'Job', 'sum');

/** A Job of these pods, each with what it has come to. */
function playJob(spec: object, phases: readonly string[]) {
  const played = play(), { byUser, byLeader, change } = played;
  const job = { apiVersion: 'batch/v1', kind: 'Job', spec: { selector: {}, template: {}, ...spec } };
  byUser(namespace, node('n'), create(jobKey, job as never, 'sum'));
  phases.forEach((phase, n) => {
    byLeader(podOfJob(`p${n}`));
    byLeader(change(podKey(`p${n}`), () => ({ status: { phase } })));
  });
  return { ...played, says: (status: object) => byLeader(change(jobKey, () => ({ status }))) };
}

test('ends-are-counted: what a Job says has ended did, each once, and it is complete with all', () => {
  const said = (status: object, spec: object = { parallelism: 9, completions: 2 }): readonly OracleName[] => {
    const played = playJob(spec, ['Succeeded', 'Failed', 'Succeeded', 'Running']);
    played.says(status);
    return played.said;
  };
  const conditions = [{ type: 'Complete', status: 'True' }];
  assert.equal(said({ succeeded: 2, failed: 1, conditions }), []);
  assert.equal(said({ succeeded: 3 }), ['ends-are-counted']);
  assert.equal(said({ succeeded: 2, failed: 2 }), ['ends-are-counted']);
  assert.equal(said({ succeeded: 1, conditions }), ['ends-are-counted']);
  // None of the pods bears an index: they stand for one.
  assert.equal(said({ succeeded: 2 }, { parallelism: 9, completions: 2, completionMode: 'Indexed' }),
    ['ends-are-counted']);
});

test('runs-as-many: no pod is made beyond those that a Job could have when it was looked at', () => {
  const sized = (parallelism: number, looked: number): readonly OracleName[] => {
    const { said, byUser, byLeader, change } = playJob({ parallelism: 2 }, ['Running', 'Succeeded']);
    byUser(change(jobKey, () => ({ spec: { parallelism, selector: {}, template: {} } })));
    const status = looked > 0 ? [change(jobKey, () => ({ status: { active: looked } }))] : [];
    byLeader(...status, podOfJob('p9'));
    return said;
  };
  assert.equal(sized(2, 2), []);
  assert.equal(sized(1, 0), [], 'it was more when the leader began');
  assert.equal(sized(1, 2), ['runs-as-many']);
});

test('rollout-as-told: as many stay available as the strategy says', () => {
  const shrink = (oldTo: number, newAvailable: number): readonly OracleName[] => {
    const { said, byUser, byLeader, change } = play();
    const rollingUpdate = { maxUnavailable: 1, maxSurge: 1 };
    byUser(namespace, deployment({ type: 'RollingUpdate', rollingUpdate }));
    byLeader(set('old', 4, 4), set('new', 1, newAvailable));
    byLeader(change(setKey('old'), sized(oldTo)));
    return said;
  };
  assert.equal(shrink(3, 0), []);
  assert.equal(shrink(2, 1), []);
  assert.equal(shrink(2, 0), ['rollout-as-told']);
});

test('rollout-as-told: no more come at once than the strategy says', () => {
  const grow = (newTo: number): readonly OracleName[] => {
    const { said, byUser, byLeader, change } = play(), rollingUpdate = { maxUnavailable: 1, maxSurge: 1 };
    byUser(namespace, deployment({ type: 'RollingUpdate', rollingUpdate }));
    byLeader(set('old', 3, 3), set('new', 1, 1));
    byLeader(change(setKey('new'), sized(newTo)));
    return said;
  };
  assert.equal(grow(2), []);
  assert.equal(grow(3), ['rollout-as-told']);
});

test('as-many-as-wanted: a leader knows the pods that it has made', () => {
  const { said, byUser, byLeader } = play();
  const one = (name: string): Op => owned(pod(name, ''), 'ReplicaSet', 'web');
  byUser(namespace, set('web', 2, 0));
  byUser(one('of-another-leader'));
  byLeader(one('first'), one('second'));
  byLeader({ op: 'delete', key: podKey('first') });
  byLeader(one('third'));
  assert.equal(said, []);
  byLeader(one('fourth'));
  assert.equal(said, ['as-many-as-wanted']);
});

test('gives-up-worst: who is not ready goes first', () => {
  const { said, byUser, byLeader, change } = play();
  const ready = { conditions: [{ type: 'Ready', status: 'True' }] };
  byUser(namespace, set('web', 3, 0));
  byLeader(...['first', 'second', 'idle'].map((name) => owned(pod(name, 'n'), 'ReplicaSet', 'web')));
  for (const name of ['idle', 'first', 'second']) byLeader(change(podKey(name), () => ({ status: ready })));
  const drop = (name: string): Op => change(podKey(name), ({ metadata }) =>
    ({ metadata: { ...metadata, deletionTimestamp: '2026-01-01T00:00:30Z',
      deletionGracePeriodSeconds: 30 } }));
  byLeader(drop('first'));
  assert.equal(said, [], 'all were');
  byLeader(change(podKey('idle'), () => ({ status: {} })));
  byLeader(change(podKey('second'), () => ({ status: { ...ready, phase: 'Running' } })));
  byLeader(drop('second'));
  assert.equal(said, ['gives-up-worst']);
});

test('rollout-as-told: what is recreated does not overlap', () => {
  const { said, byUser, byLeader, change } = play();
  byUser(namespace, node('n'), deployment({ type: 'Recreate' }));
  byLeader(set('old', 0, 0), owned(pod('one', 'n'), 'ReplicaSet', 'old'));
  byLeader(change(webKey, () => ({ status: { replicas: 1 } })));
  byLeader({ op: 'delete', key: podKey('one') });
  byLeader(set('new', 4, 0), change(webKey, () => ({ status: { replicas: 0 } })));
  assert.equal(said, []);
  byLeader(owned(pod('two', 'n'), 'ReplicaSet', 'new'));
  byLeader(change(webKey, () => ({ status: { replicas: 1 } })));
  byLeader(set('third', 4, 0), change(webKey, () => ({ status: { replicas: 2 } })));
  assert.equal(said, ['rollout-as-told']);
});

const ready = { phase: 'Running', conditions: [{ type: 'Ready', status: 'True' }], podIP: '10.1.1.2' };

test('counted-as-is: a pod on its way out is no endpoint, and no healthy one', () => {
  const sliceKey = objectKey(resources.endpointSlices, 'default', 'web');
  const budgetKey = objectKey(resources.podDisruptionBudgets, 'default', 'web');
  const endpoints = [{
    addresses: ['10.1.1.2'], conditions: { ready: true }, targetRef: { name: 'p', uid: String(podKey('p')) },
  }];
  const one = {
    apiVersion: 'policy/v1', kind: 'PodDisruptionBudget', spec: { selector: {} },
    status: { currentHealthy: 1 },
  };
  const { said, byUser, byLeader, change, stored } = play();
  byUser(namespace, node('a'), pod('p', 'a'));
  byUser(change(podKey('p'), () => ({ status: ready })));
  const slice = { apiVersion: 'discovery.k8s.io/v1', kind: 'EndpointSlice', endpoints };
  byLeader(create(sliceKey, slice as never), create(budgetKey, one as never));
  const seen = stored(sliceKey);
  byUser(change(podKey('p'), (one) => ({
    metadata: { ...one.metadata, deletionTimestamp: '2026-01-01T00:00:00Z', deletionGracePeriodSeconds: 30 },
  })));
  byLeader(change(sliceKey, () => ({ endpoints, ports: [] }), seen));
  assert.equal(said, [], 'it was ready when the slice was seen');
  byLeader(change(sliceKey, () => ({ endpoints, ports: [{ port: 1 }] })));
  assert.equal(said, ['counted-as-is']);
  const budget = play();
  budget.byUser(namespace, node('n'), pod('p', 'n'));
  budget.byLeader(create(budgetKey, one as never));
  assert.equal(budget.said, ['counted-as-is']);
});

test('no-foreign-deletion: what was let go of, and what has another owner', () => {
  const mapKey = (name: string): ObjectKey => objectKey(resources.configMaps, 'default', name);
  const map = (name: string, ...owners: string[]): Op => {
    const op = create(mapKey(name), { apiVersion: 'v1', kind: 'ConfigMap' }, name);
    if (op.op !== 'create') throw new Error('unreachable');
    const ownerReferences = owners.map((uid) => ({ apiVersion: 'v1', kind: 'ConfigMap', name: uid, uid }));
    return { ...op, object: { ...op.object, metadata: { ...op.object.metadata, ownerReferences } } };
  };
  const { said, byUser, byLeader, change } = play();
  byUser(namespace, map('one'), map('two'));
  byUser(map('child', 'one'), map('ward', 'one', 'two'), map('orphan', 'two'));
  byUser({ op: 'delete', key: mapKey('one') });
  byLeader({ op: 'delete', key: mapKey('child') });
  assert.equal(said, []);
  byLeader({ op: 'delete', key: mapKey('ward') });
  assert.equal(said, ['no-foreign-deletion']);
  said.length = 0;
  byUser(change(mapKey('two'), (one) => ({
    metadata: { ...one.metadata, deletionTimestamp: '2026-01-01T00:00:00Z', finalizers: ['orphan'] },
  })));
  byLeader({ op: 'delete', key: mapKey('orphan') });
  assert.equal(said, ['no-foreign-deletion']);
});

test('no-foreign-deletion: Endpoints go once their Service was gone, though it has a namesake', () => {
  const at = (resource: typeof resources.services): ObjectKey => objectKey(resource, 'default', 'web');
  const service = (uid: string): Op =>
    create(at(resources.services), { apiVersion: 'v1', kind: 'Service', spec: {} } as never, uid);
  const endpoints = (uid: string): Op =>
    create(at(resources.endpoints), { apiVersion: 'v1', kind: 'Endpoints' } as never, uid);
  const { said, byUser, byLeader } = play();
  byUser(namespace, service('s1'), endpoints('e1'));
  byUser({ op: 'delete', key: at(resources.services) });
  byUser(service('s2'));
  byLeader({ op: 'delete', key: at(resources.endpoints) });
  assert.equal(said, []);
  byUser(endpoints('e2'));
  byLeader({ op: 'delete', key: at(resources.endpoints) });
  assert.equal(said, ['no-foreign-deletion']);
});

// ── kubelets ─────────────────────────────────────────────────────────────────────────────────────────────

test('ends-as-told: by its containers and its restart policy', () => {
  const end = (restartPolicy: string, phase: string, exitCode: number, reason = '') => {
    const { said, byUser, change } = play();
    byUser(namespace, node('a'), pod('p', 'a', { restartPolicy } as Partial<Pod['spec']>));
    const containerStatuses = [{ name: 'app', state: { terminated: { exitCode } } }];
    byUser(change(podKey('p'), () => ({ status: { phase, reason, containerStatuses } })));
    return said;
  };
  assert.equal(end('Never', 'Failed', 1), []);
  assert.equal(end('OnFailure', 'Succeeded', 0), []);
  assert.equal(end('OnFailure', 'Failed', 1, 'Evicted'), []);
  assert.equal(end('OnFailure', 'Failed', 1), ['ends-as-told']);
  assert.equal(end('Always', 'Succeeded', 0), ['ends-as-told']);
  assert.equal(end('Never', 'Succeeded', 1), ['ends-as-told']);
});

const containerOf = (uid: string, name: string, attempt = 0): ContainerFact => ({
  id: `${uid}-${name}-${attempt}`, sandbox: uid, pod: { namespace: 'default', name: 'p', uid }, name, attempt,
  image: 'app:1', imageId: '', state: 'running', exitCode: 0, oomKilled: false, startedAtMs: 0,
  finishedAtMs: 0, message: '',
});

test('grace-is-given: neither a short stop nor a removal takes it', () => {
  const call = (what: object, afterMs: number, state?: State): readonly OracleName[] => {
    const said: OracleName[] = [], { uid } = podOf('p', 'n').metadata;
    let nowMs = 0;
    const live = [{ machine: 'n', container: containerOf(uid, 'app') }];
    const oracle = createEndingsOracle((name) => said.push(name), { live: () => live }, () => nowMs);
    const one = podOf('p', 'n');
    const metadata = { ...one.metadata, deletionTimestamp: '', deletionGracePeriodSeconds: 10 };
    const command = { id: { origin: a, incarnation: 1, sequence: 1 }, ops: [] };
    oracle.applied(command, [
      { type: 'MODIFIED', key: podKey('p'), object: { ...one, metadata }, previous: one } as never,
    ]);
    nowMs = afterMs;
    oracle.called('n', what as RuntimeCall, state);
    return said;
  };
  const { metadata: { uid } } = podOf('p', 'n'), id = `${uid}-app-0`;
  assert.equal(call({ call: 'stop-container', id, graceMs: 10_000 }, 0), []);
  assert.equal(call({ call: 'stop-container', id, graceMs: 0 }, 10_000), []);
  assert.equal(call({ call: 'stop-container', id, graceMs: 1_000 }, 0), ['grace-is-given']);
  assert.equal(call({ call: 'remove-sandbox', id: uid }, 2_000), ['grace-is-given']);
  // Where the deletion is not known yet, the pod's own time counts.
  const before = createState();
  [namespace, pod('p', 'n', { terminationGracePeriodSeconds: 3 })]
    .forEach((op, i) => applyEntry(before, entryOf(i + 1, [op])));
  assert.equal(call({ call: 'stop-container', id, graceMs: 3_000 }, 0, before), []);
  assert.equal(call({ call: 'stop-container', id, graceMs: 1_000 }, 0, before), ['grace-is-given']);
});

test('init-first: one after the other, and each until it succeeds', () => {
  const start = (...steps: readonly (readonly [string, number?])[]): readonly OracleName[] => {
    const { said, byUser, checker: { containers, history: { state } } } = play();
    const initContainers = [{ name: 'one', image: 'i' }, { name: 'two', image: 'i' }];
    byUser(namespace, pod('p', '', { initContainers }));
    steps.forEach(([name, exitCode], attempt) => {
      const fact = containerOf(String(podKey('p')), name, attempt);
      containers.started('n', fact, state);
      if (exitCode !== undefined) containers.ended('n', { ...fact, state: 'exited', exitCode });
    });
    return said;
  };
  assert.equal(start(['one', 1], ['one', 0], ['two', 0], ['app']), []);
  assert.equal(start(['one', 0], ['app']), ['init-first']);
  assert.equal(start(['one', 1], ['two', 0]), ['init-first']);
  assert.equal(start(['one', 0], ['two'], ['app']), ['init-first']);
});

test('backs-off: nine starts within a minute, but for those of another run', () => {
  const run = (everyMs: number, boots: boolean): readonly OracleName[] => {
    const said: OracleName[] = [], { checker: { history: { state } } } = stage();
    let nowMs = 0;
    const oracle = createContainersOracle((name) => said.push(name), () => nowMs);
    for (let n = 0; n < 9; n += 1) {
      oracle.started('n', containerOf('p', 'app', n), state);
      oracle.ended('n', containerOf('p', 'app', n));
      if (boots) oracle.booted('n');
      nowMs += everyMs;
    }
    return said;
  };
  assert.equal(run(8_000, false), []);
  assert.equal(run(1_000, true), []);
  assert.equal(run(1_000, false), ['backs-off']);
});

// ── reads ────────────────────────────────────────────────────────────────────────────────────────────────

test('reads-are-current: not behind what was committed when it was first asked', () => {
  const { checker, commit, said } = stage();
  const reply = (id: number, index: number | null): void => {
    checker.sent(a, b, encodeMessage({ kind: 'read-reply', id, index, leader: a } as never));
  };
  const ask = (id: number): void => checker.sent(b, a, encodeMessage({ kind: 'read', id }));
  commit(noop(1, 1));
  ask(1);
  commit(noop(2, 1));
  ask(1);
  reply(1, 1);
  ask(2);
  reply(2, null);
  reply(2, 2);
  assert.equal(said, []);
  reply(2, 1);
  assert.equal(said, ['reads-are-current']);
});

test('reads-are-current: an answer to a former run, unless this one asks by the same number', () => {
  const said: OracleName[] = [];
  let committed = 1;
  const oracle = createReadsOracle((name) => { said.push(name); }, () => committed);
  const ask = (id: number): void => oracle.sent(b, a, encodeMessage({ kind: 'read', id }));
  const reply = encodeMessage({ kind: 'read-reply', id: 1, index: 1, leader: a } as never);
  ask(1);
  oracle.ended(b);
  committed = 2;
  ask(2);
  oracle.sent(a, b, reply);
  assert.equal(said, []);
  ask(1);
  oracle.sent(a, b, reply);
  assert.equal(said, ['reads-are-current']);
});

test.run();
