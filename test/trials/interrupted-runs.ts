// Interrupts `shoal sim run --real` at random moments, by Ctrl-C or by `kill -9` and a clean run. Each time, the
// computer's files, namespaces, mounts, loop devices, cgroups, processes and firewall must be as before. A second run, a
// kept cluster and `shoal dev` beside them must stay unharmed. The computer is a test machine with the Debian package.
//
//   npm run trial interrupted-runs -- [RELEASE_FOLDER] [--runs 20] [--seed 1]
//
// Needs root, and what `.ci/run --install` installs.

import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { loadavg, totalmem } from 'node:os';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import * as assert from 'uvu/assert';
import { hostArchitecture } from '../../runtime/host/architecture.ts';
import { createLimitedCgroup, hierarchies, removeCgroup } from '../../runtime/rig/cgroups.ts';
import { until } from '../until.ts';
import { startMachines } from './hosts/machines.ts';
import { buildRelease } from './hosts/release.ts';
import { runTrial } from './runner/trial.ts';

const { values, positionals } = parseArgs({
  options: { runs: { type: 'string', default: '20' }, seed: { type: 'string', default: '1' } },
  allowPositionals: true,
});
const runs = Number(values.runs);
const patienceMs = 300_000;
/** How long the computer's own short-lived processes, and other programs' loop devices, get to go away. */
const settleMs = 20_000;

const machines = await startMachines([], []);
const computer = machines.laptop;
const cgroup = `shoal-trial-${process.pid}`;
const shell = (script) => computer.ok(computer.shell(`export HOME=/root; cd /opt; ${script}`));
const rigIds = async () => (await shell('ls /var/tmp')).match(/(?<=^shoal-rig-)\w+/gm) ?? [];
const inRig = (id, command) => shell(`docker --host unix:///var/tmp/shoal-rig-${id}/host-1/docker.sock ${command}`);

/** The rigs that were seen on this computer, whose loop devices are also listed on the real one. */
const seenIds = new Set();
/** The rigs that are meant to stay. */
const bystanderIds = [];
let before = [];
let changes = 0;

/** Starts `shoal` in a process group of its own, as a terminal would. */
function start(name, args) {
  const log = join(computer.dir, `${name}.log`);
  const script = `export HOME=/root; cd /opt; echo $$ >/var/log/${name}.pid; exec setsid shoal ${args}`;
  const child = computer.spawn(computer.shell(script), log);
  return {
    exited: once(child, 'exit').then(([code]) => code),
    output: () => readFileSync(log, 'utf8'),
    signal: (signal) => shell(`kill -${signal} -$(cat /var/log/${name}.pid) || true`),
  };
}

async function play(name, scenario, expectedCode, flags = '') {
  const run = start(name, `sim run --real ${scenario}.yaml --save /var/log/${name} ${flags}`);
  await assertEnds(run, expectedCode);
}

/** On a busy computer, a run that went well may still not count. */
async function assertEnds(run, expectedCode) {
  const code = await run.exited;
  const wasTooBusy = code === 2 && /too busy/.test(run.output()) && !/^FAIL/m.test(run.output());
  assert.ok(code === expectedCode || wasTooBusy, `exit code ${code}:\n${run.output()}`);
}

async function install() {
  const release = positionals[0] === undefined ? join(machines.router.dir, 'release') : resolve(positionals[0]);
  if (positionals[0] === undefined) await buildRelease(release);
  // It gets the processor's shares of the four hosts that run in it.
  createLimitedCgroup(cgroup, { memoryBytes: totalmem(), processes: 32_768, cpuShares: 4 });
  // The machine gets temporary folders and a cgroup tree that nothing else uses. /mnt shows the files that it has changed.
  await shell(`cp -R ${import.meta.dirname}/interrupted-runs/. /opt
    dpkg -i ${release}/shoal_*_${hostArchitecture()}.deb
    mount --bind ${computer.dir} /mnt; mkdir /mnt/tmp /mnt/rigs
    mount --bind /mnt/rigs /var/tmp; mount --bind /mnt/tmp /tmp
    for root in ${hierarchies().join(' ')}; do
      mount --bind $root/${cgroup} /srv; umount -l $root; mount --bind /srv $root; umount /srv
    done
    mkdir -p image/bin; cp /bin/busybox image/bin; chroot image /bin/busybox --install -s /bin
    tar -C image -c . | docker import --change 'ENV PATH=/bin' - busybox:1`);
}

async function snapshot() {
  const ignored = ['shoal.js dev ', 'long.yaml', ...bystanderIds].join('|');
  await shell(`exec ./snapshot.sh '${ignored}' /mnt/upper /mnt/data /run /tmp /var/tmp >/mnt/snapshot`);
  const lines = readFileSync(join(computer.dir, 'snapshot'), 'utf8').split('\n');
  const isForeignLoop = (line) => /^loop \S+ 1 /.test(line) && ![...seenIds].some((id) => line.includes(id));
  const isForeignCgroup = (line) =>
    line.startsWith('cgroup ') && !hierarchies().some((root) => line.includes(`${root}/`));
  // Logs, the data of `shoal dev`, and the compile cache that every command fills.
  const isChanging = (line) =>
    /^file \/mnt\/(data\/var\/log|upper\/opt\/\.shoal|upper\/root\/\.cache\/shoal)\//.test(line);
  const isBystander = (line) => bystanderIds.some((id) => line.includes(id));
  return lines.filter(
    (line) => !isForeignLoop(line) && !isForeignCgroup(line) && !isChanging(line) && !isBystander(line),
  );
}

async function differences() {
  const after = await snapshot();
  const missingIn = (lines, others) => [...new Set(lines).difference(new Set(others))];
  return [
    ...missingIn(before, after).map((line) => `- ${line}`),
    ...missingIn(after, before).map((line) => `+ ${line}`),
  ];
}

/** A change is reported once, and fails the trial at its end. */
async function compare() {
  const deadlineMs = performance.now() + settleMs;
  let found = await differences();
  while (found.length > 0 && performance.now() < deadlineMs) found = await differences();
  if (found.length === 0) return;
  console.log(`the computer has changed:\n${found.slice(0, 50).join('\n')}`);
  changes += found.length;
  before = await snapshot();
}

async function startBystanders() {
  const dev = start('dev', 'dev --peers 1 --hello');
  await until('the example of `shoal dev`', () => assert.match(dev.output(), 'Hello from') ?? true, 90_000).catch(() =>
    assert.unreachable(dev.output()),
  );
  await play('kept', 'failing', 1, '--keep');
  const second = start('second', 'sim run --real long.yaml');
  await until('the second run', async () => (await rigIds()).length === 2, patienceMs);
  bystanderIds.push(...(await rigIds()));
  const waiters = () => Promise.all(bystanderIds.map((id) => inRig(id, 'ps --quiet --filter name=main_waiter')));
  await until("the second run's pod", async () => (await waiters()).every(Boolean), patienceMs);
  const devPods = () =>
    shell('kubectl --kubeconfig .shoal/kubeconfig --cache-dir /var/log/kubectl get pods --no-headers');
  const containers = await waiters();

  return async function checkAndStop() {
    assert.equal(await waiters(), containers);
    assert.match(await devPods(), /^(\S+ +1\/1 +Running +0 .*\n?)+$/);
    const [{ id: keptId }] = JSON.parse(await shell('shoal sim kept -o json'));
    const secondIndex = bystanderIds.findIndex((id) => id !== keptId);
    await inRig(bystanderIds[secondIndex], `exec ${containers[secondIndex]} touch /host/finish`);
    await assertEnds(second, 0);
    await shell(`shoal sim kept --remove ${keptId}`);
    for (const id of bystanderIds.splice(0)) seenIds.add(id);
  };
}

/** Each run gets its own part of the duration, so that all phases are hit. */
function momentOf(run, durationMs) {
  const random = createHash('sha256').update(`${values.seed} ${run}`).digest().readUInt32BE() / 2 ** 32;
  return ((run + random) / runs) * durationMs;
}

async function interrupt(number, afterMs) {
  const signal = number % 3 === 1 ? 'KILL' : 'INT';
  const run = start(`run-${number}`, `sim run --real busy.yaml --save /var/log/run-${number}`);
  await until('the command', () => shell(`cat /var/log/run-${number}.pid`));
  const hasEnded = await Promise.race([run.exited.then(() => true), sleep(afterMs, false)]);
  const phase = run.output().trim().split('\n').at(-1);
  for (const id of await rigIds()) seenIds.add(id);
  await run.signal(signal);
  const code = await run.exited;
  const left = signal === 'KILL' ? (await differences()).length : 0;
  if (signal === 'KILL') await play(`clean-${number}`, 'short', 0);
  await compare();
  const what = hasEnded ? 'ended by itself' : `SIG${signal} after ${(afterMs / 1000).toFixed(1)} s`;
  console.log(
    `${number + 1}: ${what} (${phase}); exit ${code}; ${left} things cleared up later; load ${loadavg()[0].toFixed(1)}`,
  );
  return !hasEnded;
}

await runTrial({ stage: machines, beforeClose: () => removeCgroup(cgroup) }, async () => {
  await install();
  const checkBystanders = await startBystanders();
  const startMs = performance.now();
  await play('whole', 'busy', 0);
  let durationMs = performance.now() - startMs;
  console.log(`a whole run takes ${Math.round(durationMs / 1000)} s`);
  before = await snapshot();
  assert.not.ok(before.some((line) => line.includes('written-by-a-pod')));

  for (let number = 0, interrupted = 0; interrupted < runs; number++) {
    if (await interrupt(number, momentOf(interrupted, durationMs))) interrupted += 1;
    else durationMs *= 0.9;
  }
  await checkBystanders();
  await compare();
  assert.is(changes, 0, 'the computer has changed');
  console.log(`${before.length} facts about the computer are as before, and the bystanders are unharmed`);
});
