// Long runs must neither blame sound programs, nor end before the scenario's own checks have had their chance.

import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { explore, runScenario } from '../../sim/index.ts';
import { requireSupervisor } from '../../sim/programs/linux/computer.ts';
import { withDrawnFaults } from '../../sim/scenario/runner/faults/drawn-faults.ts';
import { chaosMoves } from '../../sim/scenario/explore/chaos-plans.ts';
import { scenarioLimits } from '../../sim/scenario/limits.ts';
import { loadScenario } from '../../sim/scenario/file/load.ts';
import { openScenario } from '../../sim/scenario/runner/open.ts';
import { runLoaded } from '../../sim/scenario/runner/run.ts';

const dir = mkdtempSync(join(tmpdir(), 'shoal-edges-'));
process.env.XDG_CACHE_HOME = join(dir, 'cache');
test.after(() => rmSync(dir, { recursive: true }));

const obstacle = existsSync('/bin/busybox') ? await requireSupervisor().then(() => '', String) : 'BusyBox is missing';
if (obstacle) console.log(`SKIP long runs of Linux programs: ${obstacle}`);
const onLinux = obstacle ? test.skip : test;

const withC = existsSync('/usr/bin/gcc') ? onLinux : test.skip;

const specOf = (container, rest) => ({ containers: [{ name: 'app', image: 'app', ...container }], ...rest });
const pod = (container, rest) => ({
  apiVersion: 'v1',
  kind: 'Pod',
  metadata: { name: 'app' },
  spec: specOf(container, rest),
});
const scenarioOf = (manifest, rest) => ({
  nodes: [{ name: 'a' }],
  images: [{ program: 'test/sim/programs/edges.mjs' }],
  manifests: [manifest],
  ...rest,
});
const long = (faults, ...kinds) => ({ duration: '10m', chaos: { faults, kinds } });
const run = async (scenario, options = {}) => runLoaded(await loadScenario(scenario), options);
const startsOf = ({ output }) => output.lines.filter(({ text }) => text === 'started').map(({ at }) => at);
const failuresOf = ({ expectations }) => expectations.filter(({ passed }) => !passed).map(({ expected }) => expected);

async function firstLongRunOf(scenario) {
  const [{ addTo }] = chaosMoves(await loadScenario(scenario), { seed: 1 }, { faultsMax: 1, also: [] });
  return { ...addTo(scenario), duration: '10m' };
}

test('a program that is slow to stop has not recovered until it has started again', async () => {
  const result = await run(scenarioOf(pod({ args: ['ignores-sigterm'] }), long(3, 'clean-stops')));
  const clean = result.chaos.kinds['clean-stops'];
  assert.ok(startsOf(result).length > clean.whileWorking, `${startsOf(result)} for ${clean.whileWorking} stops`);
});

test('the checks at the end wait for a clean stop in place', async () => {
  const faults = [{ at: '1s', shutdown: 'pod app', inPlace: true, for: '1s' }];
  const result = await run(scenarioOf(pod({ args: ['ignores-sigterm'] }), { duration: '3s', faults }));
  assert.is(result.passed, true);
  assert.is(startsOf(result).length, 2);
});

test("a search's long run lasts until a verdict near the end of the scenario's duration, and replays", async () => {
  const given = await firstLongRunOf(scenarioOf(pod(), { duration: '25s', expect: [{ sometimesPrints: 'verdict' }] }));
  const scenario = { ...given, chaos: { ...given.chaos, kinds: ['bad-networks'] } };
  const result = await run(scenario);
  assert.ok(result.assertions[0].firstTrue);
  assert.ok(result.durationSeconds >= 25 && result.durationSeconds < 27, `${result.durationSeconds} s`);
  assert.is((await run(withDrawnFaults(scenario, result))).trace, result.trace);
});

test('a duration that is only a default or a limit prolongs no long run, unless a fault waits for something', async () => {
  const leastOf = async (rest) => (await firstLongRunOf(scenarioOf(pod(), rest))).chaos.atLeast;
  assert.is(await leastOf({}), undefined);
  assert.is(await leastOf({ duration: '1m', untilSettled: true }), undefined);
  assert.is(await leastOf({ faults: [{ when: { prints: 'verdict' }, crash: 'that pod' }] }), '300s');
});

test('a long run keeps the checks that share an entry with limits on outages', async () => {
  const expect = [{ app: '*', minReady: 1, neverPrints: 'VIOLATION' }, { maxTimeWithoutQuorum: '1s' }];
  assert.equal((await firstLongRunOf(scenarioOf(pod(), { expect }))).expect, [{ neverPrints: 'VIOLATION' }]);
});

test("a long run waits for the scenario's steps, and for probes to see the recovery", async () => {
  const labels = { app: 'app' };
  const readinessProbe = { exec: { command: ['true'] }, initialDelaySeconds: 10, periodSeconds: 1 };
  const template = { metadata: { labels }, spec: specOf({ readinessProbe }) };
  const spec = { selector: { matchLabels: labels }, template };
  const deployment = { apiVersion: 'apps/v1', kind: 'Deployment', metadata: { name: 'app' }, spec };
  const changes = [{ exercise: 'restart' }, { exercise: 'restart' }];
  assert.equal((await run(scenarioOf(deployment, { ...long(1, 'bad-networks'), changes }))).warnings, []);

  const isReady = (cluster) =>
    cluster.list({ apiVersion: 'apps/v1', kind: 'Deployment' })[0].status.readyReplicas === 1;
  const faults = [{ at: '2s', kill: 'pod app=app' }];
  const result = await run(scenarioOf(deployment, { ...long(1, 'bad-networks'), faults }), { finally: { isReady } });
  assert.equal(failuresOf(result), []);
});

test('a node that the scenario has killed for good holds up no drawn fault', async () => {
  const rest = { nodes: [{ name: 'a' }, { name: 'b' }, { name: 'c' }], faults: [{ at: '1s', kill: 'node c' }] };
  const result = await run(scenarioOf(pod({}, { nodeName: 'a' }), { ...long(4, 'pauses'), ...rest }));
  assert.is(result.chaos.kinds.pauses.faults, 4);
  assert.ok(result.durationSeconds < 60, `${result.durationSeconds} s`);
});

test('a run with nothing to strike ends soon, and the search says so', async () => {
  const scenario = scenarioOf(pod(), { spare: 'pod app' });
  const { durationSeconds } = await run({ ...scenario, ...long(40, 'crashes') });
  assert.ok(durationSeconds < 30, `${durationSeconds} s`);
  const { runNotes } = await explore({ ...scenario, duration: '1s' }, { runs: 2, workers: 1 });
  assert.match(runNotes.join(), 'a run got no drawn fault, because no program could be struck by');
});

test("drawn faults don't use up a Job's attempts", async () => {
  for (const [restartPolicy, backoffLimit] of [
    ['Never', 1],
    ['OnFailure', 3],
  ]) {
    const spec = { backoffLimit, template: { spec: specOf({ args: ['finishes'] }, { restartPolicy }) } };
    const job = { apiVersion: 'batch/v1', kind: 'Job', metadata: { name: 'app' }, spec };
    const result = await run(scenarioOf(job, { ...long(9, 'crashes'), expect: [{ prints: 'verdict' }] }));
    assert.equal(failuresOf(result), []);
    assert.ok(result.faults.length > 0);
  }
});

test('a run gets no further faults once it has printed half of what it may', async () => {
  const { outputBytesMax } = scenarioLimits;
  scenarioLimits.outputBytesMax = 2 ** 20;
  try {
    const { passed, faults } = await run(scenarioOf(pod({ args: ['chatty'] }), long(40, 'pauses')));
    assert.ok(passed && faults.length > 0 && faults.length < 40);
  } finally {
    scenarioLimits.outputBytesMax = outputBytesMax;
  }
});

test('a run that ends at a violation is not blamed for what it had no time to do', async () => {
  const changes = [{ at: '9s', apply: [{ ...pod(), metadata: { name: 'second' } }] }];
  const objects = { apiVersion: 'v1', kind: 'Pod', namespace: 'default' };
  const expect = [{ neverPrints: 'tick 20' }, { objects, finally: 2 }];
  const result = await run(scenarioOf(pod(), { duration: '10s', untilViolation: true, changes, expect }));
  assert.equal(failuresOf(result), ['no pod prints "tick 20"']);
});

onLinux('a time without faults that begins during the set-up holds', async () => {
  const command = ['/bin/busybox', 'sh', '-c', '$ANTITHESIS_STOP_FAULTS 40; sleep 999'];
  const given = scenarioOf(pod({ command }), { ...long(1, 'pauses'), images: [{ executable: '/bin/busybox' }] });
  const { faults } = await runLoaded((await openScenario(given, { runImages: true })).scenario, {});
  assert.ok(faults[0].from > 30, `at ${faults[0].from} s`);
});

withC('a failure is not put down to breakpoints because a run without them draws other faults', async () => {
  const executable = join(dir, 'ticks');
  execFileSync('gcc', ['-pthread', '-o', executable, 'test/sim/holds/ticks.c']);
  const isNeverPaused = (_lines, { faults }) => faults.every(({ action }) => action !== 'pause');
  const rest = { images: [{ executable }], expect: [{ module: isNeverPaused }] };
  const given = scenarioOf(pod(), { ...long(1, 'holds', 'pauses', 'partitions', 'bad-networks'), ...rest });
  const { scenario } = await openScenario(given, { runImages: true });
  const passes = async (seed, holds) => (await runLoaded(scenario, { seed, holds })).passed;
  let seed = 1;
  while ((await passes(seed, 'drawn')) || !(await passes(seed, 'none'))) assert.ok((seed += 1) < 100);
  const { passed, warnings } = await runScenario(given, { seed, runImages: true });
  assert.is(passed, false);
  assert.not.match(warnings.join(), 'breakpoints');
});

test.run();
