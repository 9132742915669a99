// How namespaces share a node's processor and its process IDs.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { demandOf } from '../../../../../actors/agents/sharing/cgroup-guard.ts';
import { taskLimit } from '../../../../../actors/agents/sharing/task-limits.ts';
import { cpuSettings } from '../../../../../actors/agents/sharing/weights.ts';
import { cpuShares } from '../../../../../cluster/objects/values/cgroup-values.ts';
import { createRandom } from '../../../../../cluster/random.ts';
import { sum } from '../../../../../cluster/sum.ts';
import { startNode } from './node.ts';

const service = { requestMilli: 0, weightMilli: 1_000, claim: 1 };
const requesting = (milli) => ({ requestMilli: milli, weightMilli: milli, claim: 1 });
const namespace = (name, ...pods) => ({
  path: name,
  namespace: name,
  isBusy: true,
  pods: pods.map((pod, at) => ({ ...pod, path: `${name}/${at}` })),
});
const olderPod = (name, path, isBusy) => ({ path, namespace: name, isBusy, pods: [{ ...service, path }] });

/** The millicores that the kernel gives each busy pod, by its path. */
function shares(tenants, capacityMilli) {
  const settings = new Map(cpuSettings(tenants, capacityMilli).map((setting) => [setting.path, setting]));
  const busy = tenants.filter(({ isBusy }) => isBusy);
  const totalWeight = sum(busy.map(({ path }) => settings.get(path).weight));
  const sharesOf = ({ path, weightMilli }) => settings.get(path)?.cpuShares ?? cpuShares(weightMilli);
  const entries = busy.flatMap(({ path, pods }) => {
    const milli = (capacityMilli * settings.get(path).weight) / totalWeight;
    return pods.map((pod) => [pod.path, Math.round((milli * sharesOf(pod)) / sum(pods.map(sharesOf)))]);
  });
  return Object.fromEntries(entries);
}

test('namespaces share equally, however many pods they have and whatever those weigh', () => {
  const got = shares([namespace('chart', requesting(0)), namespace('pool', ...Array(5).fill(service))], 1_000);
  assert.equal([got['chart/0'], got['pool/0']], [500, 100]);
});

test('a pod that requests most of a node gets it beside ten busy namespaces', () => {
  const others = Array.from({ length: 10 }, (_, at) => namespace(`other-${at}`, service));
  const got = shares([namespace('db', requesting(3_450)), ...others], 4_000);
  assert.equal([got['db/0'], got['other-0/0']], [3_500, 50]);
});

test('every pod gets its request, also beside services of its own namespace that request nothing', () => {
  const random = createRandom(1);
  const upTo = (most) => random.below(Math.max(1, Math.floor(most)));
  for (let round = 0; round < 300; round++) {
    const capacity = 1_000 * (1 + upTo(64));
    let left = capacity * 0.97;
    function pod() {
      const requestMilli = upTo(2) * upTo(left);
      left -= requestMilli;
      return { requestMilli, weightMilli: Math.max(requestMilli, upTo(2) * 1_000), claim: 1 };
    }
    const pods = () => Array.from({ length: 1 + upTo(4) }, pod);
    const tenants = Array.from({ length: 1 + upTo(12) }, (_, at) => namespace(`n${at}`, ...pods()));
    const got = shares(tenants, capacity);
    for (const { path, requestMilli } of tenants.flatMap((tenant) => tenant.pods))
      assert.ok(got[path] >= requestMilli * 0.98 - 1, `round ${round}: ${path} got ${got[path]} of ${requestMilli}`);
  }
});

test('a lower cpu_shares lowers the share of its namespace, and a higher one does not raise it', () => {
  const withShares = (amount) => {
    const annotations = { 'shoal.dev/process-limits': JSON.stringify({ main: { cpuShares: amount } }) };
    return demandOf({ metadata: { annotations }, spec: { containers: [{ name: 'main' }] } }, false);
  };
  assert.is(shares([namespace('a', withShares(256)), namespace('b', service)], 1_000)['a/0'], 200);
  assert.is(shares([namespace('a', withShares(8_192)), namespace('b', service)], 1_000)['a/0'], 500);
});

test("the pods of an earlier release divide their namespace's part among those that are busy", () => {
  const pool = (busyCount) => Array.from({ length: 5 }, (_, at) => olderPod('pool', `old-${at}`, at < busyCount));
  for (const capacity of [1_000, 64_000]) {
    assert.is(shares([...pool(5), namespace('new', service)], capacity)['new/0'], capacity / 2);
    assert.is(shares([...pool(1), namespace('new', service)], capacity)['old-0'], capacity / 2);
  }
});

test('a leak of any speed stops at the reserve, of which its neighbours may use half', () => {
  for (const step of [10, 500, 1e6]) {
    const leak = { current: 10, limit: null };
    const neighbour = { current: 8_000, limit: null };
    const available = () => 32_768 - 500 - leak.current - neighbour.current;
    for (let reading = 0; reading < 3_000; reading++) {
      for (const each of [leak, neighbour]) each.limit = taskLimit(each, { available: available(), threshold: 1_000 });
      leak.current = Math.min(leak.limit, leak.current + step);
    }
    assert.ok(available() > 1_700 && available() < 2_300, `${available()} are left`);
    assert.ok(neighbour.limit - neighbour.current >= 850, `the neighbour may have ${neighbour.limit}`);
  }
});

test('a threshold of zero turns the limit of processes off', () => {
  assert.is(taskLimit({ current: 5, limit: 100 }, { available: 50, threshold: 0 }), null);
});

function startCgroups() {
  const host = { tasks: {}, limits: {}, ioCostError: undefined };
  function groupOf([name, pods]) {
    const counts = pods.map(({ uid }) => ({ uid, path: uid, tasks: host.tasks[uid] ?? 1 }));
    const current = sum(counts.map(({ tasks }) => tasks));
    const limit = host.limits[name] ?? null;
    const hasHitLimit = current >= (limit ?? Infinity);
    const tasks = { current, limit, hasHitLimit };
    return { path: name, namespace: name, tasks, pods: hasHitLimit ? counts : counts.map(({ uid }) => ({ uid })) };
  }
  const node = startNode((reply) => ({
    namespaceCgroups: {
      read(op, pods) {
        const groups = [...Map.groupBy(pods, (pod) => pod.namespace)].map(groupOf);
        const available = 10_000 - sum(groups.map(({ tasks }) => tasks.current));
        reply(op, { groups, pids: { available, threshold: 500 }, ioCostError: host.ioCostError });
      },
      apply(settings) {
        for (const { path, tasksMax } of settings) host.limits[path] = tasksMax;
      },
    },
  }));
  return { ...node, host };
}

test('a namespace at its limit loses the pod with the most processes, and a problem names it', () => {
  const { addPod, host, world, line, problems } = startCgroups();
  for (const [name, pod] of [
    ['shop', 'db'],
    ['jobs', 'db'],
    ['jobs', 'leak'],
  ])
    addPod(name, pod);
  assert.is(host.limits.jobs, 8_999);
  host.tasks['jobs-leak'] = 8_998;
  world.run(10_000);
  assert.match(line('jobs', 'leak'), 'Failed Evicted');
  assert.equal([line('jobs', 'db'), line('shop', 'db')], Array(2).fill('db Running Ready main=running'));
  const [{ reason, subject, message }, ...others] = problems();
  assert.equal([reason, subject, others], ['ProcessLimitReached', 'namespace/jobs', []]);
  assert.match(message, 'reached 8999 processes and threads on n1');
});

test("a Job's pod that leaks processes has failed, and wasn't merely disrupted", () => {
  const { addPod, host, world, line, isDisruptionTarget } = startCgroups();
  addPod('jobs', 'leak', { restartPolicy: 'Never', isOfJob: true });
  host.tasks['jobs-leak'] = host.limits.jobs;
  world.run(10_000);
  assert.match(line('jobs', 'leak'), 'Failed Evicted');
  assert.not.ok(isDisruptionTarget('jobs', 'leak'));
});

test('a namespace at its limit beside a larger one is reported, unless that one leaks', () => {
  for (const reported of ['small', 'large']) {
    const { host, world, addPod, line, problems } = startCgroups();
    for (const name of ['large', 'small']) addPod(name, 'db');
    host.tasks['large-db'] = 6_000;
    world.run(4_000);
    if (reported === 'large') {
      host.tasks['large-db'] = host.limits.large;
      host.limits.small = 500;
    }
    host.tasks['small-db'] = host.limits.small;
    world.run(10_000);
    assert.equal(
      problems().map(({ subject }) => subject),
      [`namespace/${reported}`],
    );
    assert.is(line('small', 'db'), 'db Running Ready main=running');
  }
});

test("what is left of a container that ended with 137 is killed once, before the container's replacement", () => {
  const killed = [];
  const pressure = { measure() {}, kill: (id) => killed.push([id, node.containerOf('shop', 'db')]) };
  const node = startNode(() => ({ pressure }));
  node.addPod('shop', 'db');
  const id = node.containerOf('shop', 'db');
  node.world.host.exit(id, 137);
  node.world.run(30_000);
  assert.equal(killed, [[id, id]]);
});

test('a node that could not turn io.cost on has a problem until that is fixed', () => {
  const { host, world, problems } = startCgroups();
  host.ioCostError = 'fio, which measures the disk, is not installed';
  world.run(5_000);
  assert.match(problems()[0].message, '--io-cost has no effect on n1: fio, which');
  host.ioCostError = undefined;
  world.run(5_000);
  assert.equal(problems(), []);
});

test.run();
