// The checks that every run of programs makes: each fails, holds, and can be waived.

import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { judgeProperties, runScenario, scenarioText } from '../../sim/index.ts';
import { requireSupervisor } from '../../sim/programs/linux/computer.ts';
import { loadScenario } from '../../sim/scenario/file/load.ts';
import { isPortable } from './warnings.ts';

const dir = mkdtempSync(join(tmpdir(), 'shoal-checks-'));
process.env.XDG_CACHE_HOME = join(dir, 'cache');
test.after(() => rmSync(dir, { recursive: true }));

const missing = ['/usr/bin/gcc'].find((path) => !existsSync(path));
const obstacle = missing ? `${missing} is missing` : await requireSupervisor().then(() => '', String);
if (obstacle) console.log(`SKIP built-in checks: ${obstacle}`);
const onLinux = obstacle ? test.skip : test;

const source = `
#include <setjmp.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>
static sigjmp_buf safety;
static void report(int signal) { _exit(2); }
static void recover(int signal) { siglongjmp(safety, 1); }
int main(int count, char **words) {
  char *how = words[1];
  if (!strcmp(how, "abort")) abort();
  if (!strcmp(how, "flags")) {
    for (int round = 0; round < 300; round++) {
      time(0);
      long laps = 30000;
#ifdef __x86_64__
      __asm__ volatile("pushf; 1: dec %0; jnz 1b; popf" : "+r"(laps) : : "cc");
#endif
    }
    return 0;
  }
  if (!strcmp(how, "use") || !strcmp(how, "reserve")) {
    char *memory = malloc(atol(words[2]) << 20);
    if (!strcmp(how, "use")) memset(memory, 1, atol(words[2]) << 20);
    return sleep(atoi(words[3]));
  }
  if (!strcmp(how, "report")) sigaction(SIGSEGV, &(struct sigaction){report, .sa_flags = SA_NODEFER}, 0);
  if (!strcmp(how, "recover")) signal(SIGSEGV, recover);
  if (!sigsetjmp(safety, 1)) *(volatile int *)0 = 1;
  return 3;
}`;
const executable = join(dir, 'project', 'victim');
if (!obstacle) execFileSync('sh', ['-c', 'mkdir project && gcc -x c -o project/victim -'], { cwd: dir, input: source });

const idle = 'exec sleep 9999';
const shell = (script, rest) => ({ name: 'main', image: 'tools:1', command: ['/bin/sh', '-c', script], ...rest });
const pod = (name, container, spec) => ({
  apiVersion: 'v1',
  kind: 'Pod',
  metadata: { name, labels: { app: name } },
  spec: { containers: [container], ...spec },
});
const once = (name, script, rest) => pod(name, shell(script, rest), { restartPolicy: 'Never' });
const job = (name, script, backoffLimit = 0) => ({
  apiVersion: 'batch/v1',
  kind: 'Job',
  metadata: { name },
  spec: { backoffLimit, template: { metadata: { labels: { app: name } }, spec: once(name, script).spec } },
});
/** It keeps /data over restarts, and is ready while /tmp/up exists. */
function server(name, script) {
  const readinessProbe = { exec: { command: ['/bin/sh', '-c', 'test -e /tmp/up'] }, periodSeconds: 10 };
  const container = shell(script, { readinessProbe, volumeMounts: [{ name: 'data', mountPath: '/data' }] });
  return pod(name, container, { volumes: [{ name: 'data', emptyDir: {} }] });
}
const deployment = ({ metadata: { name, labels }, spec }, replicas) => ({
  apiVersion: 'apps/v1',
  kind: 'Deployment',
  metadata: { name },
  spec: { replicas, selector: { matchLabels: labels }, template: { metadata: { labels }, spec } },
});
const serve = `touch /tmp/up; ${idle}`;
const crash = (name) => ({ at: '2s', crash: `pod app=${name}`, aim: 'none' });

const base = { duration: '4s', nodes: [{ count: 1 }], images: [{ executable }] };
const run = (manifests, rest) => runScenario({ ...base, manifests, ...rest }, { runImages: true });
const outcomesOf = ({ checks = [] }) => Object.fromEntries(checks.map(({ name, outcome }) => [name, outcome]));
const failuresOf = ({ expectations }) =>
  Object.fromEntries(
    expectations
      .filter(({ passed }) => !passed)
      .map(({ expected, actual }) => [expected, actual.replace(/^.*?, /, '')]),
  );

onLinux(
  'a fault signal is a finding in any process, also through a crash handler; other exits are listed',
  async () => {
    const result = await run([
      once('first', 'exec /app/victim fault'),
      once('aborts', 'exec /app/victim abort'),
      once('child', '/app/victim abort; true'),
      once('reports', 'exec /app/victim report'),
      once('recovers', 'exec /app/victim recover'),
      once('pretends', 'exit 139'),
    ]);
    assert.equal(failuresOf(result), {
      'crashes: first does not crash': 'victim died of SIGSEGV in pod first',
      'crashes: aborts does not crash': 'victim died of SIGABRT in pod aborts',
      'crashes: child does not crash': 'victim died of SIGABRT in pod child',
      'crashes: reports does not crash': 'victim died of SIGSEGV in pod reports',
    });
    assert.equal([result.passed, result.repeats], [false, true]);
    assert.ok(result.notes.includes('recovers exited with code 3'));
    assert.match(scenarioText(result), /FAIL +check +violated in 1 .* crashes/);
  },
);

onLinux("the supervisor's single steps don't crash a program that saves its flags, as the JVM does", async () => {
  const { passed, output } = await run([once('saves', '/app/victim flags; echo $?')]);
  assert.equal([passed, output.lines.map(({ text }) => text)], [true, ['0']]);
});

onLinux('an abort while a fault fills the disk is no finding', async () => {
  const faults = [{ at: '0s', degrade: 'pod db', by: { disk: 'full' }, for: '9s' }];
  const result = await run([pod('db', shell(`sleep 6; /app/victim abort; ${idle}`))], { faults, duration: '10s' });
  assert.equal(failuresOf(result), {});
  assert.equal(result.notes, ['in db, victim died of SIGABRT while a fault made its disk fail']);
});

onLinux('nor is an abort just after the fault has ended, if a write has failed', async () => {
  const faults = [{ at: '0s', degrade: 'pod app=db', by: { disk: 'full' }, for: '3s' }];
  const writer = (name, seconds) => {
    const script = `touch /tmp/up; while echo x > /data/$((n+=1)); do sleep 1; done; sleep ${seconds}; /app/victim abort; ${idle}`;
    const { metadata, ...rest } = server(name, script);
    return { ...rest, metadata: { ...metadata, labels: { app: 'db' } } };
  };
  const result = await run([writer('soon', 4), writer('late', 8)], { faults, duration: '12s' });
  assert.equal(Object.keys(failuresOf(result)), ['crashes: late does not crash']);
  assert.equal(result.notes, ['in soon, victim died of SIGABRT while a fault made its disk fail']);
});

onLinux("a watchdog's SIGABRT is a finding only before any fault, even if the worker raises it again", async () => {
  const watched = (name, seconds, worker) =>
    pod(name, shell(`timeout --foreground -s ABRT ${seconds} ${worker}; ${idle}`));
  const raises = `sh -c 'trap "trap - ABRT; kill -ABRT \\$\\$" ABRT; while :; do sleep 1; done'`;
  const manifests = [
    watched('early', 1, 'sleep 99'),
    watched('late', 9, 'sleep 99'),
    watched('raises', 9, raises),
    pod('own', shell(`sleep 9; /app/victim abort; ${idle}`)),
  ];
  const result = await run(manifests, { faults: [{ at: '2s', pause: 'pod late', for: '1s' }], duration: '12s' });
  assert.equal(failuresOf(result), {
    'crashes: early does not crash': 'sleep died of SIGABRT from another process in pod early',
    'crashes: own does not crash': 'victim died of SIGABRT in pod own',
  });
  assert.equal(result.notes.toSorted(), [
    'in late, sleep died of SIGABRT from another process after a fault',
    'in raises, sh died of SIGABRT from another process after a fault',
  ]);
});

onLinux('programs see their memory limit, and a clear excess is a finding that repeats', async () => {
  const limited = (name, script) => once(name, script, { resources: { limits: { memory: '32Mi' } } });
  const result = await run([
    limited('holds', '/app/victim use 60 99'),
    limited('brief', '/app/victim use 60 0'),
    limited('together', '/app/victim use 30 99 & /app/victim use 30 99 & while sleep 1; do :; done'),
    limited('slightly', '/app/victim use 36 99'),
    limited('reserves', 'cat /sys/fs/cgroup/memory.max; /app/victim reserve 500 99'),
  ]);
  const failures = failuresOf(result);
  assert.equal(
    Object.keys(failures).sort(),
    ['brief', 'holds', 'together'].map((name) => `memory: ${name} stays within its memory limit`),
  );
  assert.match(Object.values(failures).join(), 'pod holds used 60 MiB, and its limit is 32 MiB');
  assert.equal([result.output.lines.map(({ text }) => text), result.repeats], [['33554432'], true]);
});

onLinux('the run goes on until what was healthy is healthy again, through back-offs', async () => {
  const failsFourTimes = `echo >> /data/starts; case $(wc -l < /data/starts) in [2-5]) exit 1;; esac; ${serve}`;
  const result = await run(
    [
      server('hangs', `mkdir /data/lock || ${idle}; ${serve}`),
      server('loops', `mkdir /data/lock || exit 7; ${serve}`),
      server('slow', `mkdir /data/lock || sleep 100; ${serve}`),
      server('patient', failsFourTimes),
    ],
    { faults: ['hangs', 'loops', 'slow', 'patient'].map(crash) },
  );
  assert.equal(failuresOf(result), {
    'recovery: hangs comes back': 'pod hangs still failed its health check: command exited with 1',
    'recovery: loops comes back': 'pod loops kept exiting with code 7',
  });
});

onLinux('a program that exits until its old lease has run out gets its whole patience', async () => {
  const script = `mkdir /data/lock || test $(date +%s) -gt $(($(stat -c %Y /data/lock) + 110)) || exit 1; ${serve}`;
  const result = await run([server('web', script)], { faults: [crash('web')] });
  assert.equal([failuresOf(result), outcomesOf(result).recovery], [{}, 'held']);
});

onLinux("lines that are printed during recovery don't count for the scenario's expectations", async () => {
  const web = server('web', `mkdir /data/lock || { sleep 5; echo back; }; ${serve}`);
  const result = await run([web], { faults: [crash('web')], expect: [{ prints: 'back' }, { neverPrints: 'back' }] });
  assert.equal(
    result.expectations.map(({ passed }) => passed),
    [false, true],
  );
  assert.ok(result.output.lines.some(({ text }) => text === 'back'));
});

onLinux('recovery is not judged once a change has scaled another application to 0', async () => {
  const web = server('web', `touch /tmp/up; sleep 15; rm /tmp/up; ${idle}`);
  const changes = [{ at: '1s', patch: [deployment(server('db', serve), 0)] }];
  const result = await run([web, deployment(server('db', serve), 1)], { changes, duration: '22s' });
  assert.equal([failuresOf(result), outcomesOf(result).recovery], [{}, 'not judged']);
  assert.equal(result.notes, ['the check "recovery" was not judged: db had been deleted or scaled to 0']);
});

onLinux("the clock doesn't wait for replicas that stand by", async () => {
  const { metadata, spec } = server('db', `echo starts; mkdir /data/leader && touch /tmp/up; ${idle}`);
  const shared = { ...spec, volumes: [{ name: 'data', hostPath: { path: '/data', type: 'DirectoryOrCreate' } }] };
  const result = await run([deployment({ metadata, spec: shared }, 2)]);
  assert.equal([result.passed, outcomesOf(result).recovery], [true, 'held']);
  assert.ok(result.output.lines[0].at > -90, `set-up took ${-result.output.lines[0].at} s`);
});

test('a pod whose only program is an init container recovers', async () => {
  const program = join(dir, 'prepares.mjs');
  writeFileSync(program, '');
  const web = pod('web', { name: 'main', image: 'web:1' }, { initContainers: [{ name: 'init', image: 'prepares:1' }] });
  const result = await runScenario({ ...base, manifests: [web], images: [{ match: 'prepares:1', program }] });
  assert.equal(outcomesOf(result), { recovery: 'held' });
});

onLinux("a health check that has only begun to fail at the end isn't taken for health", async () => {
  const failing = server('web', `touch /tmp/up; sleep 15; rm /tmp/up; ${idle}`);
  assert.equal(Object.keys(failuresOf(await run([failing], { duration: '22s' }))), ['recovery: web comes back']);
});

onLinux('recovery is not judged under a fault that never ends, or if a fault has removed a pod for good', async () => {
  const frail = server('web', `mkdir /data/lock || ${idle}; ${serve}`);
  for (const fault of [{ pause: 'pod db' }, { kill: 'pod db' }]) {
    const result = await run([frail, server('db', serve)], { faults: [{ at: '1s', ...fault }, crash('web')] });
    assert.equal([result.passed, outcomesOf(result).recovery], [true, 'not judged']);
    const { passed, properties } = judgeProperties([result, result]);
    assert.equal([passed, properties[0].verdict], [true, 'not judged']);
  }
});

onLinux('the clock waits for a program that is slow to start', async () => {
  const result = await run([server('web', `sleep 100; echo up; ${serve}`)]);
  assert.ok(result.output.lines[0].at < 0);
  assert.equal([result.warnings.filter(isPortable), outcomesOf(result)], [[], { crashes: 'held', recovery: 'held' }]);
});

onLinux(
  'a Job is judged by its final condition, unless it outlasts the run or a fault uses up its attempts',
  async () => {
    const retried = job('retried', 'test $(date +%s) -gt $(($(date -d 2026-01-01 +%s) + 12))', 3);
    const result = await run([job('fails', 'exit 5'), retried, job('long', idle), job('killed', idle)], {
      duration: '45s',
      faults: [crash('killed')],
    });
    assert.equal(Object.keys(failuresOf(result)), ['jobs: fails succeeds']);
    assert.match(Object.values(failuresOf(result)).join(), 'the last exit code was 5');
    assert.equal(result.notes.toSorted(), [
      'fails exited with code 5',
      'retried exited with code 1',
      'the check "jobs" was not judged: a fault may have used up the attempts or the time of killed',
      'the check "jobs" was not judged: long had not ended',
    ]);
  },
);

onLinux('each check can be waived by name, for all workloads or for one', async () => {
  const manifests = [
    once('aborts', '/app/victim abort'),
    once('leaks', '/app/victim use 60 0', { resources: { limits: { memory: '32Mi' } } }),
    server('hangs', `mkdir /data/lock || ${idle}; ${serve}`),
    job('fails', 'exit 1'),
    job('other', 'exit 1'),
  ];
  const faults = [crash('hangs')];
  const result = await run(manifests, { faults, waive: ['crashes', 'memory', 'recovery', 'jobs/other'] });
  assert.equal(Object.keys(failuresOf(result)), ['jobs: fails succeeds']);
  assert.equal(outcomesOf(result), { crashes: 'waived', memory: 'waived', recovery: 'waived', jobs: 'violated' });
});

test('a JavaScript program is checked too, and a scenario without programs is not', async () => {
  const program = join(dir, 'fails.mjs');
  writeFileSync(program, 'process.exit(1);');
  const failing = job('tests', '');
  delete failing.spec.template.spec.containers[0].command;
  const scenario = { ...base, manifests: [failing] };
  const result = await runScenario({ ...scenario, images: [{ program }] });
  assert.equal(outcomesOf(result), { jobs: 'violated' });
  const modelled = await runScenario({ ...scenario, images: [{ crashAfter: '1s' }] });
  assert.equal([modelled.passed, modelled.checks], [true, undefined]);
});

test('an unknown waiver is refused', async () => {
  assert.match(
    await loadScenario({ nodes: [{}], waive: ['crash'] }).catch(String),
    'waive[0]: expected one of crashes',
  );
});

test.run();
