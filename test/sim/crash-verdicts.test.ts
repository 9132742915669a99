// What a crash test's verdict covers: restarts as on Docker, the minimum for a pass, threads, and the report in CI.

import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { open as openFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { text as textOf } from 'node:stream/consumers';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { runScenario } from '../../sim/index.ts';
import { programLimits } from '../../sim/programs/limits.ts';
import { findCause } from '../../sim/scenario/explore/crash-search/causes.ts';
import { singleCrashesLike } from '../../sim/scenario/explore/crash-search/single-crash.ts';
import { Trials } from '../../sim/scenario/explore/crash-search/trials.ts';
import { playCourse } from '../../sim/scenario/runner/crash-trial/course.ts';
import { crashText } from '../../sim/scenario/runner/crash-trial/description.ts';
import { subjectOf } from '../../sim/scenario/runner/crash-trial/subject.ts';
import { remainsOf, tryState } from '../../sim/scenario/runner/crash-trial/trial.ts';
import {
  app,
  brief,
  dir,
  functions,
  onLinux,
  open,
  project,
  reportOf,
  root,
  search,
  serve,
  service,
  wait,
} from './crash-apps.ts';

onLinux("a stale file in a container's own layer is a finding on Docker alone, and replays", async () => {
  // It also changes a file of the image, which the layer has to take over.
  const start = `[ ! -e /pid ] || { echo error: already running; exit 1; }; rm /bin/wc; : >/pid; save a`;
  const found = await search(project({ web: service(`${start}; trap 'rm /pid; exit' TERM; ${wait}`) }), {
    triesMax: 9,
  });
  const [{ reach, dockerCause, said }] = found.findings;
  assert.equal([reach, dockerCause], [{ failover: false, docker: true }, 'kept files']);
  assert.match(said, /already running|can't remove '\/bin\/wc'/);
  assert.match(reportOf(found), 'Applies: to a restart on Docker, which keeps the files of a container, but not');
  const [{ scenario, result }] = found.verdict.findings;
  const again = await runScenario(scenario, { runImages: true });
  assert.equal([again.passed, again.trace], [false, result.trace]);
});

onLinux('a service that needs its depends_on is a finding on Docker, if that starts it after a reboot', async () => {
  const healthcheck = { test: ['CMD', 'wget', '-qO-', 'http://127.0.0.1/a'], interval: '1s', retries: 9 };
  const db = service(`sleep 2; save a 1; ${serve()}`, { healthcheck });
  const script = `trap exit TERM; rm -f /got; wget -qO /got db/a || echo error: no database; ${wait}`;
  const needsDb = { volumes: [], depends_on: { db: { condition: 'service_healthy' } } };
  const searchWith = (restart) =>
    search(project({ db, web: service(script, { ...needsDb, restart }) }, { looks: ['web: [ -s /got ]'] }), {
      triesMax: 9,
    });
  const [{ dockerCause, logged }] = (await searchWith('always')).findings;
  assert.equal([dockerCause, logged], ['start order', { service: 'web', line: 'error: no database', isEarlier: true }]);
  const byHand = await searchWith('no');
  assert.equal(
    [byHand.findings.filter(({ dockerCause: cause }) => cause === 'start order'), byHand.onDocker > 0],
    [[], true],
  );
});

onLinux('damage to a volume applies to both restarts, and a finding of release 0.10.0 still replays', async () => {
  const scenario = project({ web: service(`: >/log; [ ! -e a ] || [ -s a ]; echo 1 >a; sync a; ${serve()}`) });
  const found = await search(scenario, { triesMax: 6 });
  assert.equal(found.findings[0].reach, { failover: true, docker: true });
  const state = { phase: 1, operation: 1, after: 'the truncation of /data/a to 0 bytes', loses: 'nothing' };
  const old = await runScenario({ ...scenario, crashStates: { state } }, { runImages: true, record: 'events' });
  assert.match(old.expectations[0].actual, 'web does not come back');
  assert.match(old.effects[0].text, 'after the truncation of /data/a');
});

onLinux(
  'a server that exits with 0 is not up, but a one-off task may, and a high port counts if published',
  async () => {
    const givesUp = 'save a; echo error: no certificates';
    for (const more of [{}, { restart: 'no', ports: ['80:80'] }]) {
      const { obstacle } = await search(project({ web: service(givesUp, more) }));
      assert.match(obstacle, /web exits with code 0.*It said: error: no certificates/);
    }
    const web = service(`save b; ${serve(61_616)}`, { ports: ['61616:61616'] });
    const { judgedBy } = await search(project({ web, task: service('true', { restart: 'no' }) }), { triesMax: 1 });
    assert.equal(judgedBy, { task: 'its exit code', web: 'staying up, and listening on 61616' });
  },
);

onLinux('a search below the minimum is inconclusive, and the budget that it names will do', async () => {
  const scenario = app('cat a || :; save a 1', { steps: [`app: ${functions}; save a 2`] });
  const short = await search(scenario, { triesMax: 2 });
  assert.equal([short.verdict.outcome, short.verdict.exitCode], ['inconclusive', 2]);
  const [, runs] = /--runs (\d+) should do/.exec(short.verdict.problems[0].message);
  const enough = await search(scenario, { triesMax: Number(runs) });
  assert.equal([enough.verdict.exitCode, enough.coverage.reached], [0, short.coverage.needed]);
  const all = await search(
    { ...scenario, crashStates: { ...scenario.crashStates, cover: 'all' } },
    { triesMax: Number(runs) },
  );
  assert.equal([all.verdict.exitCode, all.coverage.needed], [2, all.states]);
  const unasked = await search(scenario, { triesMax: 2, isAskedFor: false });
  assert.equal(unasked.verdict.problems, []);
});

onLinux('a step that meets its own scratch files on Docker is no finding, but gets a warning', async () => {
  const web = service(`[ -e a ] || save a 1; ${serve()}`);
  const steps = [`web: set -e; mkdir /work; ${functions}; save a 2`];
  const { findings, verdict, warnings } = await search(project({ web }, { steps, looks: ['web: cat /data/a'] }), {
    triesMax: 16,
  });
  assert.equal([findings, verdict.exitCode], [[], 0]);
  assert.match(warnings.join(), /step 1 can't run twice in one container: .*\/work.*as mktemp does/);
});

onLinux("a step's scratch files don't excuse a write that fails for another reason", async () => {
  const web = service(`[ ! -e /work ] || : >/read-only; [ -e a ] || save a 1; ${serve()}`);
  const refusal = '[ ! -e /read-only ] || { echo read-only mode; exit 1; }';
  const steps = [`web: set -e; ${refusal}; mkdir /work; ${functions}; save a 2`];
  const { findings } = await search(project({ web }, { steps, looks: ['web: cat /data/a'] }), { triesMax: 24 });
  const inUse = findings.find(({ phase }) => phase === 'step 1');
  assert.equal([inUse.symptom, inUse.dockerCause], ['cannot write', 'kept files']);
  assert.match(inUse.said, 'read-only mode');
});

onLinux('a search whose recording is full before its last step is inconclusive', async () => {
  const { recordedBytesMax } = programLimits;
  Object.assign(programLimits, { recordedBytesMax: 100_000 });
  const steps = ['app: cat /bin/busybox >/data/big', 'app: echo 2 >/data/a'];
  const { verdict } = await search(app('save a 1', { steps })).finally(() =>
    Object.assign(programLimits, { recordedBytesMax }),
  );
  assert.equal([verdict.outcome, verdict.exitCode], ['inconclusive', 2]);
  assert.match(verdict.problems[0].message, 'covered nothing from step 2 on, because the recording was full');
});

onLinux('the one file that the next start reads is tried before many that it does not', async () => {
  const copies = 'for x in a b c d e f; do for y in k l m n o; do echo 1 >$x.$y; done; done';
  const found = await search(app(`${copies}; [ ! -e state ] || [ "$(cat state)" ]; echo 1 >state`), { triesMax: 1 });
  assert.equal(brief(found), ['does not start, kill, /data/state']);
  assert.ok(found.coverage.needed <= 10, String(found.coverage.needed));
});

onLinux('any number of threads tries the same states', async () => {
  const recovers = 'if [ -e dirty ]; then mv db old; mv old db; rm dirty; sync .; fi';
  const start = `[ -e made ] || { save db 1; save made 1; }; ${recovers}; cat db`;
  const scenario = app(start, {
    steps: ['app: cd /data; : >dirty; sync .; rm dirty; sync .'],
    looks: ['app: cat /data/db'],
  });
  const { verdict: one, ...alone } = await search(scenario, { triesMax: 30 });
  const { verdict: three, ...threaded } = await search(scenario, { triesMax: 30, jobs: 3 });
  assert.ok(alone.secondCrashes > 0);
  assert.equal(threaded, alone);
  const savedOf = ({ findings }) => findings.map(({ scenario: saved, result }) => [saved.crashStates, result.trace]);
  assert.equal(savedOf(three), savedOf(one));
});

onLinux('a second crash has a single crash like it in each start that does the same', async () => {
  const { opened } = await open(app('echo 1 >a; sync a'));
  const course = await playCourse(await subjectOf(opened.scenario));
  const earlier = { phase: 0, operations: course.operations, count: course.phases[0].to, loses: 'nothing' };
  const { recovery } = await tryState(course, remainsOf(course, earlier));
  const count = recovery.findIndex(({ change }) => change?.kind === 'truncate') + 1;
  const singles = singleCrashesLike(course, { phase: 0, operations: recovery, count, loses: 'nothing', earlier });
  assert.equal(
    singles.map((each) => crashText(course, each)),
    ['a kill after the truncation of /data/a to 0 bytes, in a restart'],
  );
});

/** The cause of a second kill, which follows the recovery's first change of that kind. */
async function causeOfSecondCrash(start, firstKind, secondKind) {
  const { opened } = await open(app(start));
  const course = await playCourse(await subjectOf(opened.scenario));
  const trials = new Trials(course, { deadlineMs: Infinity, triesMax: 40, signal: undefined }, {});
  const killAfter = (kind, operations) => {
    const count = operations.findIndex(({ change }) => change?.kind === kind) + 1;
    return { phase: 0, operations, count, loses: 'nothing' };
  };
  const earlier = killAfter(firstKind, course.operations);
  const first = await trials.try({ crash: earlier, mayBeBrief: false });
  const crash = { ...killAfter(secondKind, first.trial.recovery), earlier };
  const second = await trials.try({ crash, mayBeBrief: false });
  assert.equal([first.isBroken, second.isBroken], [false, true]);
  return crashText(course, (await findCause(trials, second, Infinity)).example.crash);
}

onLinux('a finding blames two crashes in a row only if the second does no harm alone', async () => {
  const check = '[ ! -e a ] || [ -s a ]';
  assert.is(
    await causeOfSecondCrash(`${check}; echo 1 >a; sync a`, 'write', 'truncate'),
    'a kill after the truncation of /data/a to 0 bytes, in a restart',
  );
  // Only the recovery from an unfinished first start rewrites the file.
  const start = `${check}; if [ ! -e a ]; then save a 1; elif [ ! -e made ]; then echo 1 >a; fi; save made 1`;
  assert.match(await causeOfSecondCrash(start, 'rename', 'truncate'), /truncation of \/data\/a.* rename /);
});

onLinux('a step that fails without a crash quotes the server, whose output is saved', async () => {
  const start = 'save a; { until [ -e /asked ]; do sleep 0.2; done; echo error: no such table; } & :';
  let saved;
  const saveOutput = (text) => ((saved = text), 'the.log');
  const { obstacle } = await search(app(start, { steps: ['app: : >/asked; exit 22'] }), { saveOutput });
  assert.match(obstacle, /exit code 22\)\napp said: error: no such table\n.* output is in the\.log/);
  assert.match(saved, 'app  error: no such table');
});

onLinux('an upgrade to the same images gets a warning, and bind mounts have an ordinary date', async () => {
  const web = service(`save a; ${serve()}`);
  const scenario = project(
    { web },
    { upgrade: project({ web }).compose, steps: ['web: [ $(date -r /data/old +%Y) = 2020 ]'] },
  );
  mkdirSync(join(scenario.compose, 'data'));
  writeFileSync(join(scenario.compose, 'data/old'), '');
  const { obstacle, warnings } = await search(scenario, { triesMax: 1 });
  assert.is(obstacle, undefined);
  assert.match(warnings.join(), 'the upgrade has the same images');
});

(existsSync('/usr/bin/gcc') ? onLinux : test.skip)('programs that poll or calibrate a loop are judged', async () => {
  const image = join(dir, 'with-loops');
  execFileSync('cp', ['-a', root, image]);
  for (const name of ['awkward', 'calibrate'])
    execFileSync('gcc', ['-O2', '-pthread', '-static', '-o', join(image, 'bin', name), `test/sim/holds/${name}.c`], {
      stdio: 'pipe',
    });
  // Only a recovery meets the loop that polls.
  const start = 'calibrate; [ ! -e dirty ] || { awkward poll; calibrate hash; rm dirty; }; : >dirty; rm dirty; sync';
  const scenario = { ...app(start), images: [{ image }] };
  process.env.SHOAL_SIM_COMPUTE_SECONDS = '4';
  const { verdict } = await search(scenario, { triesMax: 6 }).finally(
    () => delete process.env.SHOAL_SIM_COMPUTE_SECONDS,
  );
  assert.equal([verdict.problems, verdict.exitCode], [[], 0]);
});

(existsSync('/usr/bin/gcc') ? onLinux : test.skip)('a long count is not judged as a hang', async () => {
  const image = join(dir, 'with-count');
  execFileSync('cp', ['-a', root, image]);
  execFileSync('gcc', ['-O2', '-pthread', '-static', '-o', join(image, 'bin/awkward'), 'test/sim/holds/awkward.c'], {
    stdio: 'pipe',
  });
  const start = '{ [ -e a ] || awkward count; save a 1; } & :';
  const scenario = { ...app(start, { steps: ['app: cat /data/a'] }), images: [{ image }] };
  const { obstacle, findings, tried } = await search(scenario, { triesMax: 1 });
  assert.equal([obstacle, findings, tried], [undefined, [], 1]);
});

onLinux('SIGTERM ends a search with its report and its JUnit file', async () => {
  const file = join(dir, 'terminated.json');
  const junit = join(dir, 'terminated.xml');
  const many = 'i=0; while [ $i -lt 200 ]; do i=$((i + 1)); echo $i >>log; done';
  writeFileSync(file, JSON.stringify(app(`[ ! -e a ] || [ "$(cat a)" ]; echo 1 >a; ${many}`)));
  const flags = ['--run-images', '--jobs=2', '--budget=24h', `--junit=${junit}`, `--out=${join(dir, 'terminated')}`];
  const child = spawn(process.execPath, ['sim/main.ts', 'explore', file, ...flags]);
  let progress = '';
  child.stderr.on('data', (data) => {
    progress += data;
    if (progress.includes('Saved ') && !child.killed) child.kill('SIGTERM');
  });
  const [report, [code]] = await Promise.all([textOf(child.stdout), once(child, 'exit')]);
  assert.equal([code, existsSync(junit)], [1, true], progress);
  assert.match(report, 'Finding 1');
  assert.match(readFileSync(junit, 'utf8'), '<failure');
});

onLinux("after SIGTERM, the JSON has the command's own exit code", async () => {
  const file = join(dir, 'unfinished.json');
  // Neither the budget nor the 20,000 states can end before the signal, which follows the first line of progress.
  const many = 'i=0; [ -e log ] || while [ $i -lt 5000 ]; do i=$((i + 1)); echo $i >>log; done';
  writeFileSync(file, JSON.stringify(app(many, { cover: 'all' })));
  const flags = ['--run-images', '--jobs=1', '--budget=24h', '--output=json'];
  const child = spawn(process.execPath, ['sim/main.ts', 'explore', file, ...flags]);
  let progress = '';
  child.stderr.on('data', (data) => {
    progress += data;
    if (progress.includes('crash states: ') && !child.killed) child.kill('SIGTERM');
  });
  const [report, [code]] = await Promise.all([textOf(child.stdout), once(child, 'exit')]);
  assert.is(code, 143, progress);
  const { outcome, exitCode } = JSON.parse(report).verdict;
  assert.equal([outcome, exitCode], ['interrupted', 143]);
});

onLinux("SIGTERM while a project is read still gives a JUnit file, named after the project's folder", async () => {
  const { compose: folder } = project({ web: service(serve()) });
  const pipe = join(folder, 'started');
  execFileSync('mkfifo', [pipe]);
  // This stands for a slow Compose. It ends when the test closes the pipe.
  for (const name of ['docker', 'docker-compose'])
    writeFileSync(join(folder, name), `#!/bin/sh\nrm ${folder}/docker*; cat ${pipe}; exit 1\n`, { mode: 0o755 });
  const args = [resolve('sim/main.ts'), 'explore', '.', '--run-images', '--junit=junit.xml'];
  const env = { ...process.env, PATH: `${folder}:${process.env.PATH}` };
  const child = spawn(process.execPath, args, { cwd: folder, env, stdio: 'ignore' });
  const started = await openFile(pipe, 'w');
  child.kill('SIGTERM');
  const [, signal] = await once(child, 'exit');
  await started.close();
  assert.is(signal, 'SIGTERM');
  assert.match(readFileSync(join(folder, 'junit.xml'), 'utf8'), /<testsuite name="project-\w+".*it was interrupted/s);
});

test.run();
