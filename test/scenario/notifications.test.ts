// What a webhook hears of a cluster's problems, and when.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { statusFor } from '../../actors/member/serving/routes/cluster/observers.ts';
import { applicationProblems } from '../../actors/member/status/applications/application-problems.ts';
import { problemsOf } from '../../actors/member/status/problems.ts';
import { parseTime, rfc3339 } from '../../cluster/objects/values/time.ts';
import { notifySecret, notifySecretKey, notifyTestPath } from '../../cluster/objects/records/notifications.ts';
import { incidentsOf } from '../../cluster/protocol/incidents.ts';
import { get } from '../../cluster/state/query.ts';
import { restoredState } from '../../runtime/admin/backup/restored-state.ts';
import { recordAcceptance } from '../../runtime/cli/accept-size.ts';
import { database } from './volumes/replicated.ts';
import { accepted, calmPlan, createScene, deployment, deploymentsPath } from './world.ts';

const host = 'hooks.example';
const secrets = '/api/v1/namespaces/kube-system/secrets';
const promiseMs = 120_000;
const mebibyte = 2 ** 20;

function formed(peers = 3, more = {}) {
  const scene = createScene(calmPlan(1, peers, more));
  scene.form();
  return scene;
}

function subscribed(scene = formed(), settings = {}) {
  const receiver = { messages: [], beats: [], status: 200, refused: [], refusal: () => null, accepted: () => {} };
  scene.world.servers.set(`${host}:443`, {
    caBundle: null,
    serverName: host,
    serve({ path, body }) {
      const refusal = body === null ? null : receiver.refusal(body);
      if (refusal !== null) {
        receiver.refused.push(body);
        return { status: refusal, headers: receiver.headers, body: '', afterMs: 50 };
      }
      if (receiver.status === 200 && body === null) receiver.beats.push(scene.nowMs());
      else if (receiver.status === 200) receiver.accepted(receiver.messages.push(JSON.parse(body)));
      return { status: receiver.status, body: `no such hook: ${path}`, afterMs: 50 };
    },
  });
  const stringData = { webhook: `https://${host}/hunter2\n`, ...settings };
  accepted(scene.call(1, 'POST', secrets, { metadata: notifySecret, stringData }), 201);
  const heard = () =>
    receiver.messages.flatMap(({ problems }) => problems.map((each) => `${each.state} ${each.reason} ${each.subject}`));
  const hears = (line) => scene.until(line, () => heard().includes(line) || void scene.pass(500), promiseMs);
  const problems = (peer = 1) => scene.call(peer, 'GET', '/shoal/v1/status').object.problems;
  return { ...scene, receiver, heard, hears, problems };
}

function withEnvironment(name, variables) {
  const object = deployment(name, 1, 1);
  object.spec.template.spec.containers[0].env = Object.entries(variables).map(([key, value]) => ({ name: key, value }));
  return object;
}
const crashing = (name, afterMs = 100) =>
  withEnvironment(name, { SIM_EXIT_AFTER_MS: `${afterMs}`, SIM_EXIT_CODE: '3' });
function withoutBackups(scene) {
  accepted(scene.call(1, 'PATCH', '/shoal/v1/backup/schedule', { none: true }), 200);
  return scene;
}
const deploy = (scene, object) => accepted(scene.call(1, 'POST', deploymentsPath, object), 201);
const change = (scene, { metadata, spec }) =>
  accepted(scene.call(1, 'PATCH', `${deploymentsPath}/${metadata.name}`, { spec }), 200);

test('planned maintenance holds back the alarms that it causes, and only for its time', () => {
  const base = withoutBackups(database({ node: 2 }));
  base.healthy();
  base.world.replication.writeUntil(0);
  const scene = subscribed(base);
  const nowMs = parseTime(scene.pods()[0].metadata.creationTimestamp);
  const plan = (ms) => {
    const annotations = { 'shoal.dev/maintenance-until': rfc3339(nowMs + ms) };
    accepted(scene.call(1, 'PATCH', '/api/v1/nodes/peer-3', { metadata: { annotations } }), 200);
  };
  const held = () => scene.problems().flatMap(({ reason, heldUntil }) => (heldUntil ? reason : []));
  plan(90_000);
  scene.world.crash(3, true);
  scene.pass(10_000);
  deploy(scene, crashing('web'));
  scene.hears('firing CrashLoop deployment/default/web');
  assert.equal([scene.heard().length, held()], [1, ['Unreachable', 'VolumeDegraded']]);
  scene.hears('firing Unreachable node/peer-3');
  plan(86_400_000);
  assert.equal(held(), [], 'a day is too long');
  plan(600_000);
  scene.pass(30_000);
  assert.not.match(scene.heard().join(), 'resolved');
});

test('a boot is no crash, and earns no back-off', () => {
  const scene = subscribed(formed(1));
  deploy(scene, deployment('web', 1));
  scene.pass(5_000);
  for (let boots = 1; boots <= 5; boots++) {
    scene.strike({ kind: 'power', peers: [1], forMs: 1_000 });
    scene.pass(9_000);
    const [{ restartCount, ready }] = scene.pods()[0].status.containerStatuses;
    assert.equal([restartCount, ready, scene.problems().map(({ reason }) => reason)], [boots, true, ['TooFewMembers']]);
  }
});

test('a dead leader is reported once, and so is its return; a restart is not', () => {
  const scene = subscribed(formed(), { name: 'shop' });
  scene.strike({ kind: 'crash', peers: [3], forMs: 10_000 });
  scene.pass(60_000);
  assert.equal(scene.heard(), []);
  const { number, name } = scene.leader();
  scene.strike({ kind: 'power', peers: [number], forMs: 130_000 });
  scene.hears(`firing Unreachable node/${name}`);
  assert.match(scene.receiver.messages[0].text, `Shoal (shop): ${name} is unreachable. Start its peer`);
  scene.until('its return', () => scene.world.machine(number).life !== null, 130_000);
  scene.hears(`resolved Unreachable node/${name}`);
  scene.pass(60_000);
  assert.is(scene.heard().length, 2, scene.heard().join());
});

test('a lost node is one message and one entry, which carry its consequences', () => {
  const base = withoutBackups(database({ node: 2 }));
  base.healthy();
  const scene = subscribed(base);
  scene.world.crash(3, true);
  scene.pass(300_000);
  const [{ text, problems }, ...later] = scene.receiver.messages;
  assert.equal(later, []);
  assert.match(text, /^Shoal: peer-3 is unreachable\..*\n- The claim \S+ has 2 of 3 good copies/);
  const causes = [
    ['Unreachable', undefined],
    ['VolumeDegraded', 'node/peer-3'],
  ];
  assert.equal(
    problems.map(({ reason, causedBy }) => [reason, causedBy]),
    causes,
  );
  assert.equal(
    scene.problems().map(({ reason, causedBy }) => [reason, causedBy]),
    causes,
  );
  const incidents = incidentsOf(scene.problems());
  assert.equal(
    incidents.map(({ problem, consequences }) => [problem.reason, consequences.length]),
    [['Unreachable', 1]],
  );

  deploy(scene, crashing('web'));
  scene.hears('firing CrashLoop deployment/default/web');
  assert.is(incidentsOf(scene.problems()).length, 2, 'an unrelated problem stands by itself');
  scene.world.start(3);
  scene.hears('resolved Unreachable node/peer-3');
  assert.equal(
    scene.receiver.messages.at(-1).problems.map(({ state, reason }) => `${state} ${reason}`),
    ['resolved Unreachable', 'resolved VolumeDegraded'],
  );
});

test('a restored cluster calls neither URL until its notifications are resumed', () => {
  const original = subscribed(formed(), { heartbeat: `https://${host}/alive` });
  const { data } = get(restoredState(original.leader().life.peer.state(), []), notifySecretKey);
  const scene = subscribed(formed(), { heartbeat: atob(data.heartbeat), paused: atob(data.paused) });
  deploy(scene, crashing('web'));
  scene.pass(150_000);
  assert.equal([scene.heard(), scene.receiver.beats], [[], []]);
  assert.ok(scene.problems().some(({ reason }) => reason === 'NotificationsPaused'));
  accepted(scene.call(1, 'PATCH', `${secrets}/${notifySecret.name}`, { data: { paused: null } }), 200);
  scene.hears('firing CrashLoop deployment/default/web');
  assert.is(scene.receiver.beats.length > 0 && scene.problems().length, 1);
});

test('the survivor reports a lost quorum, and its end even after a restart of its own', () => {
  const scene = subscribed();
  scene.pass(5_000);
  scene.strike({ kind: 'power', peers: [1, 2], forMs: 130_000 });
  scene.hears('firing NoQuorum node/peer-3');
  assert.match(scene.receiver.messages[0].text, 'Bring back peer-1, peer-2');
  scene.strike({ kind: 'crash', peers: [3], forMs: 1_000 });
  scene.until('the quorum', () => scene.leader() !== null, 150_000);
  scene.hears('resolved NoQuorum node/peer-3');
  assert.equal(scene.heard(), ['firing NoQuorum node/peer-3', 'resolved NoQuorum node/peer-3']);
});

test('a lost quorum is offered again after Retry-After, and after a refusal', () => {
  const scene = subscribed();
  const times = [];
  scene.receiver.headers = { 'retry-after': '40' };
  scene.receiver.refusal = (body) =>
    body.includes('NoQuorum') ? ([429, 400][times.push(scene.nowMs()) - 1] ?? null) : null;
  scene.pass(5_000);
  scene.strike({ kind: 'power', peers: [1, 2], forMs: 300_000 });
  scene.until('the refusal', () => times.length === 2, promiseMs);
  assert.ok(times[1] - times[0] >= 40_000);
  scene.hears('firing NoQuorum node/peer-3');
});

test('a member that was cut off from the webhook too says nothing while it reconnects', () => {
  const scene = subscribed();
  const { servers } = scene.world;
  const server = servers.get(`${host}:443`);
  scene.pass(5_000);
  servers.delete(`${host}:443`);
  scene.strike({ kind: 'partition', a: [3], b: [1, 2], direction: 'both', forMs: 48_000 });
  scene.pass(33_000);
  servers.set(`${host}:443`, server);
  scene.pass(60_000);
  assert.equal(
    scene.heard().filter((line) => line.includes('NoQuorum')),
    [],
  );
  // If only the route to the webhook returns, the outage is real.
  servers.delete(`${host}:443`);
  scene.strike({ kind: 'power', peers: [1, 2], forMs: 300_000 });
  scene.pass(40_000);
  servers.set(`${host}:443`, server);
  scene.hears('firing NoQuorum node/peer-3');
});

test("accepting the cluster's size ends that warning and no other, until the cluster shrinks further", async () => {
  const scene = subscribed(formed(2));
  const client = { json: async (...request) => scene.call(1, ...request).object };
  const reasons = () => scene.problems().map(({ reason }) => reason);
  scene.hears('firing TooFewMembers cluster');
  assert.match(await recordAcceptance(client, false), 'Two machines are accepted');
  scene.hears('resolved TooFewMembers cluster');
  await recordAcceptance(client, true);
  assert.equal(reasons(), ['TooFewMembers']);
  await recordAcceptance(client, false);
  scene.world.crash(2, true);
  scene.pass(10_000);
  assert.equal(reasons(), ['Unreachable']);
  const { members } = scene.leader().life.peer.status();
  const alone = problemsOf(scene.leader().life.peer.state(), members.slice(0, 1), () => ({ beat: null }), []);
  assert.equal(
    alone.map(({ reason }) => reason),
    ['TooFewMembers'],
  );
});

test('the only member that boots after a power cut reports the lost quorum', () => {
  const scene = subscribed();
  scene.pass(5_000);
  scene.strike({ kind: 'power', peers: [1, 3], forMs: 200_000 });
  scene.strike({ kind: 'power', peers: [2], forMs: 5_000 });
  scene.hears('firing NoQuorum node/peer-2');
});

test("a minority's first member says only that it has no quorum", () => {
  const scene = subscribed(formed(5));
  scene.pass(5_000);
  scene.strike({ kind: 'partition', a: [2, 4], b: [1, 3, 5], direction: 'both', forMs: 200_000 });
  scene.pass(promiseMs);
  assert.equal(scene.heard().sort(), [
    'firing NoQuorum node/peer-2',
    'firing Unreachable node/peer-2',
    'firing Unreachable node/peer-4',
  ]);
});

for (const afterMs of [100, 25_000]) {
  test(`a container that crashes after ${afterMs} ms is one problem until it is fixed`, () => {
    const scene = subscribed();
    deploy(scene, crashing('web', afterMs));
    scene.hears('firing CrashLoop deployment/default/web');
    assert.match(
      scene.receiver.messages[0].text,
      /container app exited with code 3\. See `kubectl logs -n default web-/,
    );
    scene.pass(300_000);
    change(scene, withEnvironment('web', {}));
    scene.hears('resolved CrashLoop deployment/default/web');
    assert.is(scene.heard().length, 2, scene.heard().join());
  });
}

test('an application with no ready pod and a stuck rollout are problems, with their causes', () => {
  const scene = subscribed();
  deploy(scene, deployment('huge', 1, 1_000_000));
  deploy(scene, deployment('web', 1));
  scene.pass(10_000);
  assert.equal(scene.problems(), [], 'pods have a minute to start');
  const { metadata, spec } = deployment('web', 1, 1_000_000);
  change(scene, { metadata, spec: { ...spec, progressDeadlineSeconds: 30 } });
  scene.hears('firing NoReadyPod deployment/default/huge');
  scene.hears('firing RolloutStuck deployment/default/web');
  const [down, stuck] = scene.problems().map(({ message }) => message);
  assert.match(down, /^Deployment default\/huge has no ready pod: 0\/3 nodes are available: 3 Insufficient cpu/);
  assert.match(stuck, /Insufficient cpu.*`kubectl rollout undo -n default deployment\/web`/);
  const stranger = { name: 'stranger', groups: ['system:authenticated'] };
  const seen = statusFor(scene.world.checker.history.state, stranger, { problems: scene.problems() });
  assert.equal(seen.problems, [], 'they are hidden from whoever may not list the pods');
  change(scene, deployment('web', 1));
  change(scene, deployment('huge', 0));
  scene.hears('resolved RolloutStuck deployment/default/web');
  scene.hears('resolved NoReadyPod deployment/default/huge');
});

test('a StatefulSet or DaemonSet is stuck after ten minutes', () => {
  const scene = formed();
  const { state } = scene.world.checker.history;
  const reasonsIn = (ms) =>
    applicationProblems(state, parseTime(scene.pods()[0].metadata.creationTimestamp) + ms).map(
      ({ reason, subject }) => `${reason} ${subject}`,
    );
  const kinds = { statefulsets: { replicas: 2 }, daemonsets: {} };
  const pathOf = (kind) => deploymentsPath.replace('deployments', kind);
  for (const [kind, more] of Object.entries(kinds)) {
    const { selector, template } = deployment(kind, 1).spec;
    accepted(
      scene.call(1, 'POST', pathOf(kind), { metadata: { name: 'a' }, spec: { selector, template, ...more } }),
      201,
    );
  }
  scene.settle();
  for (const kind of Object.keys(kinds)) {
    const { template } = deployment(kind, 1, 1_000_000).spec;
    accepted(scene.call(1, 'PATCH', `${pathOf(kind)}/a`, { spec: { template } }), 200);
  }
  scene.pass(10_000);
  assert.equal(reasonsIn(540_000), []);
  assert.equal(reasonsIn(660_000), ['RolloutStuck statefulset/default/a', 'RolloutStuck daemonset/default/a']);
});

test('a full claim is reported, and so is the room made in it', () => {
  const scene = subscribed(database());
  const { engine } = scene.world.machine(2);
  scene.world.replication.writeUntil(0);
  engine.use = { usedBytes: 1000 * mebibyte, availableBytes: 0, inodesUsed: 10, inodesFree: 90 };
  scene.hears('firing VolumeNearlyFull claim/default/data-db-0');
  engine.use = { ...engine.use, usedBytes: mebibyte, availableBytes: 999 * mebibyte };
  scene.hears('resolved VolumeNearlyFull claim/default/data-db-0');
});

function backUp(scene, outcome, peer = 1) {
  const report = { node: 'peer-2', startedAtMs: 0, outcome, message: outcome === 'failed' ? 'no space left' : '' };
  accepted(scene.call(peer, 'POST', '/shoal/v1/backup/results', report), 200);
}

test('a failed backup is reported, and so is the next good one', () => {
  const scene = subscribed();
  backUp(scene, 'failed');
  scene.hears('firing BackupFailed backup/peer-2');
  backUp(scene, 'complete');
  scene.hears('resolved BackupFailed backup/peer-2');
});

test('a leader that dies while it sends costs one repeat, and the end still follows', () => {
  const scene = subscribed();
  deploy(scene, crashing('web'));
  scene.hears('firing CrashLoop deployment/default/web');
  scene.pass(1_000);
  const { number } = scene.leader();
  scene.receiver.accepted = (count) => count === 2 && scene.strike({ kind: 'crash', peers: [number], forMs: 5_000 });
  backUp(scene, 'failed');
  scene.hears('firing BackupFailed backup/peer-2');
  scene.until('a new leader', () => (scene.leader()?.number ?? number) !== number, 30_000);
  backUp(scene, 'complete', scene.leader().number);
  scene.pass(promiseMs);
  assert.equal(scene.heard(), [
    'firing CrashLoop deployment/default/web',
    'firing BackupFailed backup/peer-2',
    'firing BackupFailed backup/peer-2',
    'resolved BackupFailed backup/peer-2',
  ]);
});

test('a storm is one summary, and its end another', () => {
  const scene = subscribed();
  const names = Array.from({ length: 14 }, (_, at) => `app-${at}`);
  for (const name of names) {
    deploy(scene, crashing(name));
    scene.pass(1_000);
  }
  scene.pass(promiseMs);
  const { messages } = scene.receiver;
  assert.equal(
    messages.map(({ problems }) => problems.length),
    [14],
  );
  assert.match(messages[0].text, /14 new, 0 resolved.*\n- deployment\/default\/app-0, .* and 11 more \(CrashLoop\)\.$/);
  assert.is(scene.problems().at(-1).message, '4 more applications have this problem. See `kubectl get pods -A`.');
  for (const name of names) accepted(scene.call(1, 'DELETE', `${deploymentsPath}/${name}`), 200);
  scene.pass(promiseMs);
  assert.equal(
    messages.map(({ problems }) => problems.length),
    [14, 14],
  );
});

test('a failing webhook is a problem that names no URL, and it later hears what it missed', () => {
  const scene = subscribed();
  scene.receiver.status = 404;
  for (const name of ['first', 'second']) deploy(scene, crashing(name));
  scene.pass(60_000);
  for (const name of ['first', 'second']) accepted(scene.call(1, 'DELETE', `${deploymentsPath}/${name}`), 200);
  scene.pass(60_000);
  assert.match(scene.problems(3)[0].message, "The leader's calls to the webhook fail: it answered with HTTP 404.");
  const test = scene.call(2, 'POST', notifyTestPath, { receiver: 'webhook', url: `https://${host}/hunter2` }).object;
  assert.equal(test, { failure: 'it answered with HTTP 404' });
  for (const path of ['status', 'dashboard/overview'])
    assert.not.match(JSON.stringify(scene.call(1, 'GET', `/shoal/v1/${path}`).object), /hunter2|hooks\.example/);
  scene.receiver.status = 200;
  scene.hears('resolved CrashLoop deployment/default/second');
  scene.hears('resolved CrashLoop deployment/default/first');
  assert.is(scene.heard().length, 4, scene.heard().join());
  assert.equal(scene.problems(), []);
});

test('a new webhook hears of the problems that stand, and none hears anything once it is off', () => {
  const scene = subscribed();
  backUp(scene, 'failed');
  scene.hears('firing BackupFailed backup/peer-2');
  const path = `${secrets}/${notifySecret.name}`;
  accepted(scene.call(1, 'PATCH', path, { stringData: { webhook: `https://${host}/other` } }), 200);
  scene.pass(40_000);
  accepted(scene.call(1, 'DELETE', path), 200);
  backUp(scene, 'complete');
  scene.pass(60_000);
  assert.equal(scene.heard(), ['firing BackupFailed backup/peer-2', 'firing BackupFailed backup/peer-2']);
});

test('the heartbeat comes every minute, outlives a leader, and stops with the quorum', () => {
  const scene = subscribed(formed(), { webhook: '', heartbeat: `https://${host}/alive` });
  const { beats } = scene.receiver;
  scene.pass(150_000);
  assert.is(beats.length, 3);
  for (const expected of [1, 0]) {
    scene.strike({ kind: 'power', peers: [scene.leader().number], forMs: 300_000 });
    beats.length = 0;
    scene.pass(expected === 0 ? 130_000 : 50_000);
    assert.is(beats.length, expected);
  }
});

const withHeartbeat = () => subscribed(formed(), { heartbeat: `https://${host}/alive` });

for (const status of [400, 500]) {
  test(`a message that gets ${status} is set aside, the owner hears of that, and the next is sent`, () => {
    const scene = withHeartbeat();
    scene.receiver.refusal = (body) => (body.includes('odd') ? status : null);
    deploy(scene, crashing('odd'));
    scene.until('a refusal', () => scene.receiver.refused.length > 0, promiseMs);
    deploy(scene, crashing('later'));
    scene.hears('firing CrashLoop deployment/default/later');
    scene.hears('firing NotificationRefused webhook');
    assert.match(scene.problems().find(({ subject }) => subject === 'webhook').message, `HTTP ${status}`);
    scene.receiver.beats.length = scene.receiver.refused.length = 0;
    scene.pass(130_000);
    assert.ok(scene.receiver.beats.length >= 2, 'the owner knows, so the heartbeat goes on');
    assert.equal(scene.receiver.refused, []);
    scene.receiver.refusal = () => null;
    scene.pass(480_000);
    scene.hears('resolved NotificationRefused webhook');
    assert.equal(scene.heard().slice(2), [
      'firing CrashLoop deployment/default/odd',
      'resolved NotificationRefused webhook',
    ]);
  });
}

test("one name doesn't spoil a summary for the others", () => {
  const scene = subscribed();
  scene.receiver.refusal = (body) => (body.includes('odd') ? 400 : null);
  const names = ['a', 'b', 'c', 'd', 'e', 'f'];
  for (const name of ['odd', ...names]) deploy(scene, crashing(name));
  for (const name of names) scene.hears(`firing CrashLoop deployment/default/${name}`);
});

for (const status of [400, 404, 503]) {
  test(`the heartbeat stops while every message gets ${status}`, () => {
    const scene = withHeartbeat();
    scene.receiver.refusal = () => status;
    backUp(scene, 'failed');
    scene.until('a refusal', () => scene.receiver.refused.length > 0, promiseMs);
    scene.receiver.beats.length = 0;
    scene.pass(200_000);
    assert.equal(scene.receiver.beats, []);
    scene.receiver.refusal = () => null;
    backUp(scene, 'complete');
    scene.until('a heartbeat', () => scene.receiver.beats.length > 0, promiseMs);
  });
}

test('a CronJob that keeps failing is one problem until a run succeeds', () => {
  const scene = subscribed();
  const path = '/apis/batch/v1/namespaces/default/cronjobs';
  function jobTemplate(variables, cpu = '1m') {
    const { spec } = withEnvironment('job', variables).spec.template;
    spec.containers[0].resources.requests.cpu = cpu;
    return { spec: { backoffLimit: 0, template: { spec: { ...spec, restartPolicy: 'Never' } } } };
  }
  const exiting = (code) => jobTemplate({ SIM_EXIT_AFTER_MS: '25000', SIM_EXIT_CODE: code });
  const failing = {
    plain: { jobTemplate: exiting('1') },
    forgetful: { jobTemplate: exiting('1'), failedJobsHistoryLimit: 0 },
    endless: { jobTemplate: jobTemplate({}), concurrencyPolicy: 'Replace' },
    unschedulable: { jobTemplate: jobTemplate({}, '1000'), concurrencyPolicy: 'Forbid' },
  };
  for (const [name, spec] of Object.entries({ ...failing, healthy: { jobTemplate: exiting('0') } }))
    accepted(scene.call(1, 'POST', path, { metadata: { name }, spec: { schedule: '* * * * *', ...spec } }), 201);
  scene.pass(420_000);
  const lines = (state, names) => names.map((name) => `${state} CronJobFailing cronjob/default/${name}`).sort();
  assert.equal(scene.heard().sort(), lines('firing', Object.keys(failing)));
  for (const name of ['plain', 'forgetful', 'endless'])
    accepted(scene.call(1, 'PATCH', `${path}/${name}`, { spec: { jobTemplate: exiting('0') } }), 200);
  accepted(scene.call(1, 'PATCH', `${path}/unschedulable`, { spec: { suspend: true } }), 200);
  scene.pass(180_000);
  assert.equal(scene.heard().slice(4).sort(), lines('resolved', Object.keys(failing)));
});

test('a pod that keeps losing its readiness is one problem, through an election, until it is replaced', () => {
  const scene = subscribed();
  const web = deployment('web', 1);
  web.spec.template.spec.containers[0].readinessProbe = { exec: { command: ['true'] }, periodSeconds: 2 };
  deploy(scene, web);
  const isUp = () => scene.nowMs() % 50_000 < 10_000;
  for (const { host } of scene.world.machines) {
    const { probe } = host;
    host.probe = (request, done) =>
      probe(request, (result) => done(isUp() ? result : { ...result, outcome: 'failure' }));
  }
  scene.pass(100_000);
  assert.equal(scene.heard(), []);
  scene.hears('firing Flapping deployment/default/web');
  scene.strike({ kind: 'crash', peers: [scene.leader().number], forMs: 5_000 });
  scene.pass(200_000);
  change(scene, { metadata: web.metadata, spec: deployment('web', 1).spec });
  scene.hears('resolved Flapping deployment/default/web');
  assert.is(scene.heard().length, 2, scene.heard().join());
});

test('pods that are evicted again and again are one problem, and replicas that go together are none', () => {
  const scene = subscribed(formed(3, { setup: { authority: 'fresh' } }));
  const web = withEnvironment('web', { SIM_DISK_MIB: '100' });
  web.spec.replicas = 3;
  web.spec.template.spec.containers[0].resources.limits = { 'ephemeral-storage': '10Mi' };
  deploy(scene, web);
  const evicted = () => scene.pods().filter(({ status }) => status.reason === 'Evicted').length;
  scene.until('three evictions', () => evicted() >= 3, promiseMs);
  assert.not.match(JSON.stringify(scene.problems()), 'Flapping');
  scene.hears('firing Flapping deployment/default/web');
  assert.match(scene.receiver.messages[0].text, /evicted and replaced. The last time: .*ephemeral.*10Mi/);
  scene.pass(60_000);
  change(scene, { metadata: web.metadata, spec: deployment('web', 3).spec });
  scene.hears('resolved Flapping deployment/default/web');
  assert.is(scene.heard().length, 2, scene.heard().join());
});

test.run();
