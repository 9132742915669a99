// The one judgement of health, and what the pages derive from it.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { shortCause } from '../../../../actors/member/status/applications/causes.ts';
import { causeOf, judged, suspectOf } from '../../../../runtime/dashboard/client/data/health.ts';
import { brokenNow, problemsOf } from '../../../../runtime/dashboard/client/data/problems.ts';
import { shownProject } from '../../../../runtime/dashboard/client/data/projects.ts';
import {
  hasChangedSince,
  markOfPod,
  markOfTrial,
  titleOf,
} from '../../../../runtime/dashboard/client/data/rehearsal-marks.ts';

const id = 'shop/Deployment/web';
const web = { id, namespace: 'shop', kind: 'Deployment', name: 'web', service: 'web', desired: 2 };
const clean = { id: 'shop/CronJob/clean', namespace: 'shop', kind: 'CronJob', name: 'clean', desired: null };
const podOn = (node, more) => ({
  namespace: 'shop',
  name: `web-${node}`,
  application: id,
  node,
  status: 'Running',
  health: 'ready',
  ...more,
});
const problem = (reason, subject, more) => ({ reason, subject, namespace: 'shop', message: `${reason}!`, ...more });

function answerOf({ problems = [], applications = [web], pods = [podOn('a'), podOn('b')], lost = [], ...more } = {}) {
  const nodes = ['a', 'b', 'c'].map((name) => ({ name, status: lost.includes(name) ? 'Unreachable' : 'Ready' }));
  const all = [...lost.map((name) => problem('Unreachable', `node/${name}`)), ...problems];
  const cluster = { nodes, problems: all.map(({ message }) => message), problemIds: all };
  const workloads = { namespace: '', namespaces: ['shop'], applications, pods, omitted: 0 };
  return { quorum: true, cluster, problems, workloads, ...more };
}
const projectOf = (view) => shownProject(view, { namespace: 'shop', domains: [] }).status;
const statusesOf = (view) => [view.applications[0].status, projectOf(view)];

test("an application and its project have the status of the application's problem, whatever its pods say now", () => {
  for (const [reason, expected] of [
    ['CrashLoop', ['Crashing', 'Failing']],
    ['Flapping', ['Flapping', 'Needs attention']],
    ['OfANewerRelease', ['Needs attention', 'Needs attention']],
    ['SinglePointOfFailure', ['Healthy', 'Running']],
  ]) {
    const answer = answerOf({ problems: [problem(reason, 'deployment/shop/web')] });
    assert.equal(statusesOf(judged(answer)), expected);
    assert.equal(statusesOf(judged({ ...answer, problems: undefined })), expected, 'from a peer of release 0.11.0');
  }
});

test('a crash leads to its pod, also while that is ready', () => {
  const culprit = { pod: 'web-b', container: 'app' };
  const view = judged(answerOf({ problems: [problem('CrashLoop', 'deployment/shop/web', { culprit })] }));
  const [application] = view.applications;
  assert.equal(
    view.pods.map(({ status }) => status),
    ['Running', 'Crashing'],
  );
  assert.equal([suspectOf(application).name, causeOf(application)], ['web-b', 'CrashLoop!']);
  const ofBoth = problem('CrashLoop', 'deployment/shop/web', { culprit: { ...culprit, otherPods: ['web-a'] } });
  assert.is(judged(answerOf({ problems: [ofBoth] })).pods[0].status, 'Crashing');
  const early = judged(answerOf({ pods: [podOn('a'), podOn('b', { health: 'failing' })] }));
  assert.is(suspectOf(early.applications[0]).name, 'web-b');
});

test('a ready application whose claim takes no writes is not healthy', () => {
  const pods = [podOn('a', { claims: ['data'] }), podOn('b')];
  const statusWith = (reason) => statusesOf(judged(answerOf({ pods, problems: [problem(reason, 'claim/shop/data')] })));
  assert.equal(statusWith('VolumeBlocked'), ['Failing', 'Failing']);
  assert.equal(statusWith('VolumeDegraded'), ['Healthy', 'Needs attention']);
});

test('a project without replicas is stopped, runs on a schedule, or fails with it', () => {
  const statusWith = (schedule, problems) =>
    projectOf(judged(answerOf({ applications: [{ ...web, desired: 0 }, schedule], pods: [], problems })));
  const active = { ...clean, isScheduled: true };
  assert.equal(
    [statusWith(clean), statusWith(active), statusWith(active, [problem('CronJobFailing', 'cronjob/shop/clean')])],
    ['Stopped', 'Runs on a schedule', 'Failing'],
  );
});

test('without a quorum, a log or a connection, nothing is called good', () => {
  const views = [judged(answerOf({ quorum: false })), judged(answerOf({ staleMs: 9 })), judged(answerOf(), true)];
  for (const view of views) {
    assert.equal([...statusesOf(view), view.pods[0].status], ['Unknown', 'Unknown', 'Unknown']);
    assert.equal(brokenNow(view), []);
  }
  assert.equal(
    views.map(({ nodes }) => nodes[0].status),
    ['Ready', 'Ready', 'Unknown'],
  );
});

test('a service that went down with its node stands beneath it at once', () => {
  const view = judged(answerOf({ lost: ['a'], applications: [{ ...web, desired: 1 }], pods: [podOn('a')] }));
  assert.equal(brokenNow(view), ['a is unreachable']);
  assert.is(
    problemsOf(view)[0].consequences[0].message,
    'Deployment shop/web has 0/1 pods ready. Node a is unreachable.',
  );
});

test('a service that is down comes before a warning, although the status has not yet listed it', () => {
  const view = judged(answerOf({ pods: [], problems: [problem('GrantOutdated', 'grant/ci')] }));
  assert.equal(brokenNow(view), ['web has no ready pod', 'ci needs a new kubeconfig']);
});

test('a long cause keeps its start and its end, in whole words', () => {
  const short = shortCause(`failed to pull ${'through another wrapper: '.repeat(50)}no such host`);
  assert.match(short, /^failed to pull .* (through|another|wrapper:) … (through|another|wrapper:) .*no such host$/);
  assert.ok(short.length <= 600);
});

const outcome = (downSeconds) => ({ downSeconds, degradedSeconds: downSeconds, obstacle: null });
const trialOf = (outcomes) => ({ failure: { kind: 'node', nodes: ['a'] }, quorumLost: false, outcomes });

test('a rehearsal draws no pod as staying up that is down already, or on the failed node', () => {
  const statusOf = (node, trial, down = []) => markOfPod(podOn(node), trial, new Set(down)).status;
  assert.is(statusOf('b', trialOf({}), [id]), 'Already down');
  assert.equal([statusOf('a', trialOf({})), statusOf('b', trialOf({}))], ['Stops with its node', 'Stays up']);
  assert.is(statusOf('b', trialOf({ [id]: { ...outcome(0), unknown: true } })), 'Unknown');
});

test("a rehearsal's title tells an interruption from an outage that lasts", () => {
  const trials = [trialOf({}), trialOf({ [id]: outcome(9) }), trialOf({ [id]: outcome(null) })];
  assert.equal(
    trials.map((trial) => markOfTrial(trial).status),
    ['survived', 'recovers', 'weakness'],
  );
  assert.is(
    titleOf({ applications: [], trials }),
    'The cluster recovers by itself from 2 of 3 rehearsed failures. Until then, 1 of those would interrupt an application',
  );
  assert.match(titleOf({ applications: [{ id, ready: 0, replicas: 1 }], trials }), /^1 application is already down/);
});

test('a rehearsal is outdated once a pod has moved, but not by the runs of a schedule', () => {
  const hasChanged = (...pods) => hasChangedSince({ placement: [podOn('a')] }, judged(answerOf({ pods })));
  assert.not(hasChanged(podOn('a'), podOn('b', { application: clean.id })));
  assert.ok(hasChanged(podOn('b')));
});

test.run();
