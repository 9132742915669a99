// Programs that grow for a while and then clean up must end as they do without a neighbour: a query that spills to disk,
// `VACUUM FULL`, Valkey's rewrite of its log, and etcd's defragmentation. Each runs on a nearly full disk, first alone,
// and then beside a project that commits all the time. A last query needs more room than there is.
//
//     npm run trial cleanups -- [MIB]
//
// MIB is the room that each leaves at its peak, by default 20 more than the node's reserve. Needs root, Docker, Compose,
// PostgreSQL, valkey-server, etcd and cgroup v1.

import { execFileSync } from 'node:child_process';
import { rmSync, statfsSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import { printTable } from '../../bench/figures.ts';
import { printLogs, shoalCommand } from '../e2e/host-cluster.ts';
import { chores, overflowingQuery } from './cleanups/chores.ts';
import { say } from './guestbook/stage.ts';
import { hasSeparateHierarchies, startSmallMachines } from './isolation/machines.ts';
import { poll } from './isolation/stage.ts';
import { runTrial } from './runner/trial.ts';

/** 2% of the machine's disk. */
const reserveMib = 60;
const leftMib = Number(process.argv[2] ?? reserveMib + 20);
if (!hasSeparateHierarchies()) {
  console.error('This trial needs cgroup v1, with a hierarchy for each controller.');
  process.exit(77);
}

const stage = await startSmallMachines([2_048]);
const [machine] = stage.machines;
const here = (name) => join(import.meta.dirname, name);
const filler = join(machine.dir, 'filler');
const rows = [];

const shoal = (...words) => machine.ok(['env', `KUBECONFIG=${machine.kubeconfig}`, ...shoalCommand, ...words]);
const deploy = (project) => shoal('deploy', '-f', here(`cleanups/${project}.yaml`), '--yes');

async function containerOf(service) {
  const [found] = await machine.docker.listContainers({
    filters: { label: [`io.kubernetes.container.name=${service}`] },
  });
  return found?.Id;
}

const runIn = async (service, script) =>
  machine.run(['docker', 'exec', await poll(service, () => containerOf(service)), 'sh', '-ec', script]);

async function mustRunIn(service, script) {
  const { code, stdout, stderr } = await runIn(service, script);
  assert.is(code, 0, `${script}: ${stderr}`);
  return stdout;
}

function freeMib() {
  const { bavail, bsize } = statfsSync(machine.dir);
  return Math.floor((bavail * bsize) / 2 ** 20);
}

/** Runs a chore, and waits until its service answers again. `freeMin` doesn't count a reserve that the node still holds. */
async function attempt({ service, script, answers }) {
  const container = await containerOf(service);
  let freeMin = freeMib();
  const meter = setInterval(() => (freeMin = Math.min(freeMin, freeMib())), 5);
  const { code, stderr } = await runIn(service, script).finally(() => clearInterval(meter));
  if (code !== 0) say(stderr.trim());
  // The node may act a moment after the peak.
  await sleep(3_000);
  await poll(`an answer from ${service}`, async () => (await runIn(service, answers)).code === 0);
  return { freeMin, isDone: code === 0, wasRestarted: (await containerOf(service)) !== container };
}

/** The first run also grows files that stay, such as PostgreSQL's log. */
async function neededMib(chore) {
  await mustRunIn(chore.service, chore.script);
  const before = freeMib();
  const { freeMin, isDone } = await attempt(chore);
  assert.ok(isDone, `${chore.name} with all the room`);
  return before - freeMin;
}

/** Fills the disk up to the same size of file in both rounds, so that the node's reserve makes no difference. */
async function attemptWith(fillerMib, chore) {
  execFileSync('fallocate', ['-l', `${fillerMib}M`, filler]);
  // The filler stands for old data, so the node gets time to see that it is steady.
  await sleep(6_000);
  return attempt(chore).finally(() => rmSync(filler));
}

const describe = ({ isDone, wasRestarted }) => `${isDone ? 'done' : 'failed'}${wasRestarted ? ', restarted' : ''}`;
const failedCommits = async () => Number(await mustRunIn('ledger', 'wc -l </dev/shm/failures'));

const columns = [
  'chore',
  'needs (MiB)',
  'alone',
  'beside a neighbour',
  'least free (MiB)',
  "neighbour's failed commits",
];
const trial = { stage, explain: () => printLogs([machine]), report: () => printTable('Cleanups', columns, rows) };

await runTrial(trial, async () => {
  await machine.ok([here('guestbook/make-postgres.sh')]);
  await machine.ok([here('cleanups/make-stores.sh')]);
  await machine.start([...shoalCommand, 'start', '--runtime', 'docker', '--pod-logs-dir', join(machine.dir, 'logs')]);
  await deploy('stores');
  for (const { service, answers, prepare } of chores) {
    await poll(service, async () => (await runIn(service, answers)).code === 0);
    await mustRunIn(service, prepare);
  }
  const needs = [];
  for (const chore of chores) needs.push(await neededMib(chore));
  const plans = chores.map((chore, index) => ({ chore, need: needs[index], roomMib: needs[index] + leftMib }));
  plans.push({ chore: overflowingQuery, need: 'more', roomMib: 200 });

  for (const plan of plans) {
    say(`${plan.chore.name}, alone`);
    plan.fillerMib = freeMib() - plan.roomMib;
    plan.alone = await attemptWith(plan.fillerMib, plan.chore);
  }
  await poll('the end of disk pressure', async () => {
    const taints = await machine.kubectl('get', 'node', machine.name, '-o', 'jsonpath={.spec.taints}');
    return taints === '';
  });
  await deploy('neighbour');
  const neighbour = await containerOf('ledger');
  for (const { chore, need, fillerMib, alone } of plans) {
    say(`${chore.name}, beside a neighbour`);
    const beside = await attemptWith(fillerMib, chore);
    const least = `${alone.freeMin} and ${beside.freeMin}`;
    const failures = await failedCommits();
    rows.push([chore.name, String(need), describe(alone), describe(beside), least, String(failures)]);
    const fits = chore !== overflowingQuery;
    // A writer that outruns the node may cost its neighbours half a second of writes.
    if (failures > (fits ? 0 : 5)) process.exitCode = 1;
    // The last query is meant to be stopped, which also shows that the node has counted the neighbour.
    const expected = fits ? ['done', 'done'] : ['failed', 'failed, restarted'];
    if (describe(alone) !== expected[0] || describe(beside) !== expected[1]) process.exitCode = 1;
  }
  assert.is(await containerOf('ledger'), neighbour, "the neighbour's container");
});
