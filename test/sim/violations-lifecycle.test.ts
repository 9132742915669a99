// The oracles of how pods live and end, each silent where all is well and speaking for the smallest thing
// that is wrong: what kubelets report, give and keep, how pods and owners go, Jobs and CronJobs.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { CronJob, Job } from '../../cluster/objects/kinds/job.ts';
import { newborn, ownerReference, resources } from '../../cluster/objects/objects.ts';
import type { Container, KubeObject, Pod, PodStatus } from '../../cluster/objects/types.ts';
import { objectKey } from '../../cluster/ids.ts';
import type { ObjectKey, ResourceName } from '../../cluster/ids.ts';
import type { ContainerFact, RuntimeCall } from '../../cluster/ports.ts';
import type { Op } from '../../cluster/state/types.ts';
import { misreported } from '../../sim/world/check/pods/reports.ts';
import { a, b, create, entryOf, namespace, node, pod, podKey, podOf, stage } from './stage.ts';

const update = (key: ObjectKey, object: KubeObject): Op => ({ op: 'update', key, object });
const uid = podOf('p', 'a').metadata.uid;
const fact = (state: ContainerFact['state'], exitCode = 0): ContainerFact => ({
  id: 'one', sandbox: 'box', pod: { namespace: 'default', name: 'p', uid }, name: 'app', attempt: 0,
  image: 'app:1', imageId: '', state, exitCode, oomKilled: false, startedAtMs: 0, finishedAtMs: 0,
  message: '',
});

/** A pod on node `a`, in whose sandbox at `10.0.0.1` its container runs. */
function withPod(spec: Partial<Pod['spec']> = {}) {
  const play = stage(), { checker } = play;
  let at = 0;
  const commit = (ops: readonly Op[], by: Parameters<typeof entryOf>[2] = {}): void =>
    play.commit(entryOf(at += 1, ops, by));
  commit([namespace, node('a'), node('b'), pod('p', 'a', spec)]);
  const happened = (what: 'started' | 'ended' | 'lost', one: ContainerFact): void =>
    checker.lifecycle.happened(what, one, what === 'started' ? '10.0.0.1' : '');
  checker.containers.started('a', fact('running'), checker.history.state);
  happened('started', fact('running'));
  const end = (code: number): void => {
    checker.containers.ended('a', fact('exited', code));
    happened('ended', fact('exited', code));
  };
  return { ...play, commit, happened, end };
}

// ── kubelets ─────────────────────────────────────────────────────────────────────────────────────────────

const running = (podIP: string, containerID = 'shoal://one'): PodStatus => ({
  phase: 'Running', podIP, conditions: [{ type: 'PodReadyToStartContainers', status: 'True' }],
  containerStatuses: [{ name: 'app', containerID, state: { running: {} } }],
} as unknown as PodStatus);
const over = (exitCode: number, reason = 'Error'): PodStatus => ({
  phase: 'Running', containerStatuses: [{
    name: 'app', containerID: 'shoal://one',
    state: { terminated: { exitCode, reason, containerID: 'shoal://one' } },
  }],
} as unknown as PodStatus);

test('reported-as-is: another address, a container that never was, an end that was none', () => {
  const say = (status: PodStatus, code: number | null = null): readonly string[] => {
    const { commit, end, said } = withPod();
    if (code !== null) end(code);
    commit([update(podKey('p'), { ...podOf('p', 'a'), status } as Pod)], { origin: a });
    return said;
  };
  assert.equal(say(running('10.0.0.1')), []);
  assert.equal(say({ ...running('10.0.0.9'), conditions: [] }), [], 'it knows of no sandbox just now');
  assert.equal(say(running('10.0.0.9')), ['reported-as-is']);
  assert.equal(say(running('10.0.0.1', 'shoal://two')), ['reported-as-is']);
  assert.equal(say(over(3), 3), []);
  assert.equal(say(over(137, 'ContainerStatusUnknown')), []);
  assert.equal(say(over(3), 1), ['reported-as-is']);
  assert.equal(say(over(0, 'ContainerStatusUnknown')), ['reported-as-is']);
});

test('at rest a pod says where it is, and what runs', () => {
  const { commit, checker: { history: { state } } } = withPod();
  commit([update(podKey('p'), { ...podOf('p', 'a'), status: running('10.0.0.1') } as Pod)], { origin: a });
  const box = (ip: string) => ({
    id: 'box', pod: fact('running').pod, attempt: 0, ip, running: true, createdAtMs: 0,
  });
  const say = (ip: string, ...live: string[]): string | null =>
    misreported(state, [{ name: 'a', sandboxes: [box(ip)] }], new Set(live));
  assert.is(say('10.0.0.1', 'one'), null);
  assert.match(say('10.0.0.2', 'one') ?? '', /reports 10.0.0.1; expected its address/);
  assert.match(say('10.0.0.1', 'two') ?? '', /but it has exited/);
});

test('environment-as-told: who wins, what a value speaks of, what nobody has asked for', () => {
  const env = [
    { name: 'LEVEL', value: 'own' }, { name: 'HELLO', value: '$(LEVEL) $(MODE)' },
    { name: 'WHERE', valueFrom: { fieldRef: { fieldPath: 'status.podIP' } } },
    { name: 'NONE', valueFrom: { configMapKeyRef: { name: 'm', key: 'none', optional: true } } },
  ];
  const container: Container = {
    name: 'app', image: 'app:1', env,
    envFrom: [{ configMapRef: { name: 'm' } }, { prefix: 'MY_', secretRef: { name: 's' } }],
  };
  const own = { LEVEL: 'own', MODE: 'fast', HELLO: 'own fast', MY_KEY: 'secret', WHERE: '10.0.0.1' };
  const make = (given: Readonly<Record<string, string>>): readonly string[] => {
    const { commit, checker, said } = withPod({ containers: [container] });
    const map = { apiVersion: 'v1', kind: 'ConfigMap', data: { LEVEL: 'theirs', MODE: 'fast' } };
    const secret = { apiVersion: 'v1', kind: 'Secret', data: { KEY: 'c2VjcmV0' } };
    commit([
      create(objectKey(resources.configMaps, 'default', 'm'), map),
      create(objectKey(resources.secrets, 'default', 's'), secret),
    ]);
    const spec = { ...fact('created'), env: Object.entries(given).map(([name, value]) => ({ name, value })) };
    checker.lifecycle.called('a', { call: 'create-container', container: spec } as unknown as RuntimeCall,
      checker.history.state);
    return said;
  };
  assert.equal(make({ ...own, WEB_SERVICE_HOST: '10.96.0.1', WEB_PORT_80_TCP: 'tcp://10.96.0.1:80' }), []);
  assert.equal(make({ ...own, LEVEL: 'theirs' }), ['environment-as-told']);
  assert.equal(make({ ...own, HELLO: '$(LEVEL) fast' }), ['environment-as-told']);
  assert.equal(make({ ...own, PATH_OF_ANOTHER: 'x' }), ['environment-as-told']);
});

test('environment-as-told: a container with mounts may have values from during its launch, but no older ones', () => {
  const make = (level: string): readonly string[] => {
    const envFrom = ['old', 'launch', 'new'].map((name) => ({ configMapRef: { name, optional: true } }));
    const { commit, checker, said } = withPod({ containers: [{ name: 'app', image: 'app:1', envFrom }] });
    const call = (request: object) => checker.lifecycle.called('a', request as RuntimeCall, checker.history.state);
    const setLevel = (name: string) => {
      const map = { apiVersion: 'v1', kind: 'ConfigMap', data: { LEVEL: name } };
      commit([create(objectKey(resources.configMaps, 'default', name), map)]);
    };
    const container = { ...fact('created'), mounts: [], env: [{ name: 'LEVEL', value: level }] };
    setLevel('old');
    setLevel('launch');
    call({ call: 'create-sandbox', sandbox: { pod: container.pod } });
    setLevel('new');
    call({ call: 'create-container', container });
    return said;
  };
  assert.equal(make('new'), []);
  assert.equal(make('launch'), []);
  assert.equal(make('old'), ['environment-as-told']);
  assert.equal(make('never'), ['environment-as-told']);
});

test('kept-as-told: the containers of a pod that is over, which nobody has deleted', () => {
  const remove = (call: RuntimeCall, restartPolicy: 'Never' | 'Always', ended = true): readonly string[] => {
    const { checker, end, said } = withPod({ restartPolicy });
    if (ended) end(0);
    checker.lifecycle.called('a', call, checker.history.state);
    return said;
  };
  const box: RuntimeCall = { call: 'remove-sandbox', id: 'box' };
  assert.equal(remove(box, 'Always'), []);
  assert.equal(remove(box, 'Never', false), []);
  assert.equal(remove({ call: 'stop-sandbox', id: 'box' }, 'Never'), []);
  assert.equal(remove(box, 'Never'), ['kept-as-told']);
  assert.equal(remove({ call: 'remove-container', id: 'one' }, 'Never'), ['kept-as-told']);
});

test('goes-after-its-containers: a pod goes by force, and no client has asked for that', () => {
  type By = Parameters<typeof entryOf>[2];
  type Play = ReturnType<typeof withPod>;
  const go = (by: By, blind: boolean, before: (play: Play) => void): readonly string[] => {
    const play = withPod(), { commit, checker, said } = play;
    before(play);
    const now = checker.history.state.objects.get(podKey('p')) as Pod;
    const revision = Number(now.metadata.resourceVersion) as never;
    commit([{ op: 'delete', key: podKey('p'), expect: blind ? {} : { revision } }], by);
    return said.filter((one) => one !== 'no-foreign-deletion');
  };
  const runs = (): void => { /* It runs on. */ };
  assert.equal(go({ origin: a }, true, ({ end }) => end(0)), []);
  assert.equal(go({ origin: b }, false, runs), [], 'a client may');
  assert.equal(go({ origin: a }, true, runs), ['goes-after-its-containers']);
  assert.equal(go({ fence: 1 }, false, runs), ['goes-after-its-containers']);
  const gone = ({ commit }: Play): void =>
    commit([{ op: 'delete', key: objectKey(resources.nodes, '', 'a') }]);
  assert.equal(go({ fence: 1 }, false, gone), [], 'nobody can tell when it ends');
});

// ── Jobs and owners ──────────────────────────────────────────────────────────────────────────────────────

const keyOf = (resource: ResourceName, name: string): ObjectKey => objectKey(resource, 'default', name);
const job = (name: string, spec: Partial<Job['spec']>, status: Job['status'] = {}): Job => newborn({
  apiVersion: 'batch/v1', kind: 'Job', metadata: { name, namespace: 'default' }, status,
  spec: { selector: {}, template: { spec: { containers: [] } }, ...spec },
} as never, { uid: `job-${name}`, nowWallMs: 0 }) as unknown as Job;
const ownedBy = <T extends KubeObject>(owner: KubeObject, object: T): T =>
  ({ ...object, metadata: { ...object.metadata, ownerReferences: [ownerReference(owner)] } });
const leaving = <T extends KubeObject>(object: T, at: string, finalizers: readonly string[] = []): T => ({
  ...object,
  metadata: { ...object.metadata, finalizers, deletionTimestamp: at, deletionGracePeriodSeconds: 0 },
});

test('kept-as-told: a Job goes before its time', () => {
  const expire = (at: string): readonly string[] => {
    const { commit, said } = withPod(), key = keyOf(resources.jobs, 'j');
    const end = { type: 'Complete', status: 'True', lastTransitionTime: '2026-01-01T00:01:00Z' } as const;
    const done = job('j', { ttlSecondsAfterFinished: 10 }, { conditions: [end] });
    commit([{ op: 'create', key, object: done }]);
    commit([update(key, leaving(done, at, ['foregroundDeletion']))], { fence: 1 });
    return said;
  };
  assert.equal(expire('2026-01-01T00:01:10Z'), []);
  assert.equal(expire('2026-01-01T00:01:05Z'), ['kept-as-told']);
});

test('ends-are-counted and runs-as-many: what a Job gives up, and what has not ended yet', () => {
  const suspended = (failed: number, more: boolean, policy: 'Failed' | 'TerminatingOrFailed') => {
    const { commit, said } = withPod(), key = keyOf(resources.jobs, 'j');
    const one = job('j', { parallelism: 1, podReplacementPolicy: policy });
    const mine = ownedBy(one, podOf('mine', 'b')), other = ownedBy(one, podOf('other', ''));
    commit([{ op: 'create', key, object: one }, { op: 'create', key: podKey('mine'), object: mine }]);
    commit([
      update(key, { ...one, status: { failed } } as Job),
      update(podKey('mine'), { ...leaving(mine, '2026-01-01T00:01:00Z', ['hold']) }),
    ], { fence: 1 });
    if (more) commit([{ op: 'create', key: podKey('other'), object: other }], { fence: 1 });
    return said;
  };
  assert.equal(suspended(0, true, 'TerminatingOrFailed'), []);
  assert.equal(suspended(0, false, 'Failed'), []);
  assert.equal(suspended(1, false, 'Failed'), ['ends-are-counted']);
  assert.equal(suspended(0, true, 'Failed'), ['runs-as-many']);
});

test('one-job-at-a-time: a second one while the first goes on, by each policy', () => {
  const cronOf = (concurrencyPolicy: string): CronJob => newborn({
    apiVersion: 'batch/v1', kind: 'CronJob', metadata: { name: 'c', namespace: 'default' },
    spec: { schedule: '* * * * *', concurrencyPolicy, jobTemplate: {} },
  } as never, { uid: 'cron', nowWallMs: 0 }) as unknown as CronJob;
  const twice = (policy: string, between: (first: Job) => readonly Op[] = () => []): readonly string[] => {
    const { commit, said } = withPod(), cron = cronOf(policy), key = keyOf(resources.cronJobs, 'c');
    const first = ownedBy(cron, job('1', {})), second = ownedBy(cron, job('2', {}));
    commit([{ op: 'create', key, object: cron }]);
    commit([{ op: 'create', key: keyOf(resources.jobs, '1'), object: first }], { fence: 1 });
    const seen = update(key, { ...cron, metadata: { ...cron.metadata, labels: { seen: 'yes' } } });
    commit([seen]);
    const ops: readonly Op[] = [
      { ...seen, expect: { revision: 4 as never } } as Op, ...between(first),
      { op: 'create', key: keyOf(resources.jobs, '2'), object: second },
    ];
    commit(ops, { fence: 1 });
    return said;
  };
  const end = (first: Job): readonly Op[] => [update(keyOf(resources.jobs, '1'),
    { ...first, status: { conditions: [{ type: 'Failed', status: 'True' }] } } as Job)];
  const go = (): readonly Op[] => [{ op: 'delete', key: keyOf(resources.jobs, '1') }];
  assert.equal(twice('Allow'), []);
  assert.equal(twice('Forbid', end), []);
  assert.equal(twice('Replace', go), []);
  assert.equal(twice('Forbid'), ['one-job-at-a-time']);
  assert.equal(twice('Replace'), ['one-job-at-a-time']);
});

test('clean-up-first: an owner in the foreground goes before its grandchildren', () => {
  const map = (name: string): KubeObject => newborn(
    { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name, namespace: 'default' } } as never,
    { uid: name, nowWallMs: 0 });
  const go = (podFirst: boolean, by: Parameters<typeof entryOf>[2], childLeaves = ''): readonly string[] => {
    const { commit, said } = withPod(), key = (name: string) => keyOf(resources.configMaps, name);
    const top = map('top'), child = ownedBy(top, map('child')), below = ownedBy(child, podOf('below', ''));
    commit([
      { op: 'create', key: key('top'), object: top }, { op: 'create', key: key('child'), object: child },
      { op: 'create', key: podKey('below'), object: below },
    ]);
    const markChild = update(key('child'), leaving(child, '2026-01-01T00:01:00Z', ['example.com/hold']));
    if (childLeaves === 'before') commit([markChild]);
    commit([update(key('top'), leaving(top, '2026-01-01T00:01:00Z', ['foregroundDeletion']))]);
    if (childLeaves === 'after') commit([markChild]);
    if (podFirst) commit([{ op: 'delete', key: podKey('below') }], by);
    commit([{ op: 'delete', key: key('child') }], by);
    commit([{ op: 'delete', key: key('top') }], by);
    return said;
  };
  assert.equal(go(true, { fence: 1 }), []);
  assert.equal(go(false, {}), [], 'a client wants it so');
  assert.equal(go(false, { fence: 1 }), ['clean-up-first']);
  assert.equal(go(false, { fence: 1 }, 'after'), ['clean-up-first']);
  assert.equal(go(false, { fence: 1 }, 'before'), [], 'an earlier deletion stays in the background');
});

test.run();
