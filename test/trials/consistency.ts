// Runs Shoal on the hosts of `sim run --real`, under power cuts, pauses, cuts, full disks, snapshots and changes of
// voters. Porcupine judges the API's reads and writes, and those of PostgreSQL on a replicated and on a local claim. Watches
// must be ordered, complete and resumable, and every round must heal by itself. Needs root, dockerd, QEMU, PostgreSQL and Go.
//   ROUND…           plays these rounds of consistency/rounds.ts (default: all)
//   --minutes N      repeats them for this long
//   --witness        two servers and a witness, instead of three voters and a learner
//   --write-through  the replicated claim syncs each write
//   --plant NAME     gives the peers a bug of consistency/patches.ts, so that the trial must fail
//   --history FILE   saves what the API's clients saw, as lines of JSON

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { printTable } from '../../bench/figures.ts';
import { assert } from '../../cluster/assert.ts';
import { hasProgram, isLinuxRoot } from '../../runtime/host/command.ts';
import { endWithUs } from '../ending.ts';
import { until } from '../until.ts';
import { checkHistory, registersOf } from './consistency/check.ts';
import { namespace } from './consistency/clients.ts';
import { databaseManifests, postgresBin, startAppending } from './consistency/databases.ts';
import { isEvent, isUnknown } from './consistency/history.ts';
import type { Fact } from './consistency/history.ts';
import { buildJudge } from './consistency/judge.ts';
import { plants } from './consistency/patches.ts';
import { faultsOn, rounds } from './consistency/rounds.ts';
import { openHosts, startOffice } from './consistency/stage.ts';
import { runTrial } from './runner/trial.ts';

const { values: flags, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    minutes: { type: 'string', default: '0' },
    witness: { type: 'boolean', default: false },
    'write-through': { type: 'boolean' },
    plant: { type: 'string' },
    history: { type: 'string' },
  },
});
/** Beside a witness there is no learner. */
const possible = Object.keys(rounds).filter((name) => !flags.witness || name !== 'new-voter');
const chosen = positionals.length > 0 ? positionals : possible;
assert(
  chosen.every((name) => possible.includes(name)),
  `the rounds are ${possible.join(', ')}`,
);
assert(Number(flags.minutes) >= 0, '--minutes needs a number');
assert(flags.plant === undefined || flags.plant in plants, `--plant is one of ${Object.keys(plants).join(', ')}`);
if (!isLinuxRoot() || postgresBin === undefined || !hasProgram('go')) {
  console.log('SKIP it needs root, PostgreSQL and Go');
  process.exit(77);
}

/** Longer than a container's back-off, and than the disk pressure that follows a full disk. */
const patienceMs = 420_000;
/** The first two are about the claims, and the others remember earlier rounds. */
const lastingProblems = ['SinglePointOfFailure', 'NoBackupSchedule', 'Flapping', 'RepeatedlyFenced', 'LeftoverCopy'];
/** By storage class. */
const nodePorts = { copied: 30001, local: 30002 };

async function deploy(): Promise<void> {
  const storageClass = {
    apiVersion: 'storage.k8s.io/v1',
    kind: 'StorageClass',
    metadata: { name: 'copied' },
    provisioner: 'replicated.shoal.dev',
    volumeBindingMode: 'WaitForFirstConsumer',
    parameters: { writeThrough: flags['write-through'] ? 'always' : 'never' },
  };
  const items = [
    { apiVersion: 'v1', kind: 'Namespace', metadata: { name: namespace } },
    storageClass,
    ...Object.entries(nodePorts).flatMap(([name, port]) => databaseManifests(name, port)),
  ];
  await until(
    'the manifests',
    () => office.kubectl('apply --server-side --validate=false -f -', { apiVersion: 'v1', kind: 'List', items }),
    patienceMs,
  );
}

/** Polls slowly, because each look starts kubectl. */
function untilStatus(what: string, check) {
  return until(
    what,
    async () => {
      await sleep(1_000);
      return check(JSON.parse(await office.kubectl('get --raw /shoal/v1/status')));
    },
    patienceMs,
  );
}

/** Waits for a write through each peer, commits in each database, and a status without problems. Returns the roles. */
async function healthy() {
  const from = facts.length;
  const goals = databases.map((each) => each.acknowledged() + 10);
  const hasWritten = ({ name }): boolean =>
    facts.slice(from).some((fact) => fact.type === 'request' && fact.peer === name && isAcknowledged(fact));
  await until('a write through each peer', () => peers.every(hasWritten), patienceMs);
  await until('commits', () => databases.every((each, i) => each.acknowledged() >= goals[i]), patienceMs);
  return untilStatus('a healthy cluster', async ({ members, problems }) => {
    const current = problems.filter(({ reason }) => !lastingProblems.includes(reason));
    assert(current.length === 0, JSON.stringify(current));
    const hostOf = (test) => peers.find(({ name }) => name === members.find(test)?.name);
    const { spec } = JSON.parse(await office.kubectl('get --raw /api/v1/namespaces/default/pods/copied-0'));
    const learner = hostOf(({ voter }) => !voter);
    const roles = {
      all: peers,
      leader: hostOf(({ leader }) => leader),
      // The office asks the first member for the status.
      follower: hostOf(({ voter, leader, name }) => voter && !leader && name !== peers[0].name),
      database: hostOf(({ name }) => name === spec.nodeName),
      withoutLocalWrites: databases[1].withoutWrites,
      untilLearnerVotes: () =>
        untilStatus('the learner to vote', (now) =>
          now.members.some(({ name, voter }) => voter && name === learner.name),
        ),
    };
    return members.filter(({ voter }) => voter).length === 3 && Object.values(roles).every(Boolean) && roles;
  });
}

const isAcknowledged = (fact: Fact): boolean =>
  fact.type === 'request' && fact.operation.op !== 'read' && fact.operation.answer === 'ok';

/** A watch that stalls for good misses no event in between, so each must get past the last fault. */
async function watchersCatchUp(): Promise<void> {
  const last = Math.max(...facts.flatMap((fact) => (fact.type === 'list' ? fact.revision : [])));
  const newer = () => facts.filter(isEvent).filter(({ version }) => version.revision > last);
  await until(
    'all watchers to catch up',
    () => Map.groupBy(newer(), (e) => e.watcher).size === peers.length,
    patienceMs,
  );
}

/** What the run has exercised. A zero would make its verdict worth less. */
function coverage(): Record<string, number> {
  const logged = (line: string): number => peers.flatMap((peer) => peer.peerLog().split(line).slice(1)).length;
  const watches = [...Map.groupBy(facts.filter(isEvent), ({ watcher }) => watcher).values()];
  const count = (test: (fact: Fact) => boolean): number => facts.filter(test).length;
  return {
    faults: faults.count(),
    'operations on databases': databases.flatMap((each) => each.history()).length,
    'reads and writes': count(({ type }) => type === 'request'),
    'writes acknowledged': count(isAcknowledged),
    'writes with an unknown outcome': count((fact) => fact.type === 'request' && isUnknown(fact.operation)),
    lists: count(({ type }) => type === 'list'),
    'watch events': count(isEvent),
    bookmarks: count(({ type }) => type === 'BOOKMARK'),
    'moves of a watcher to another peer': watches.flatMap((events) =>
      events.filter(({ peer }, at) => at > 0 && peer !== events[at - 1]?.peer),
    ).length,
    'watches expired': count((fact) => fact.type === 'list' && 'watcher' in fact) - watches.length,
    'snapshots saved': logged('snapshot saved'),
    'snapshots received': logged('snapshot received'),
  };
}

async function playRounds(): Promise<void> {
  let roles = await healthy();
  const endMs = performance.now() + Number(flags.minutes) * 60_000;
  for (let n = 0; n < chosen.length || performance.now() < endMs; n++) {
    const name = chosen[n % chosen.length];
    console.log(`${name}: the leader is ${roles.leader.name}, and the database is on ${roles.database.name}`);
    await rounds[name](faults, roles);
    const fromMs = performance.now();
    roles = await healthy();
    console.log(`  healed in ${Math.round((performance.now() - fromMs) / 1_000)} s`);
  }
  await watchersCatchUp();
}

function report(healing: readonly string[]): void {
  const figures = Object.entries(coverage());
  const requests = [...registersOf(facts).values()].flat().map(({ operation, ...call }) => ({ ...call, ...operation }));
  const verdicts = Object.entries({
    'every round heals by itself': healing,
    'Porcupine accepts the API': judge(requests),
    'Porcupine accepts the database on a replicated claim': judge(databases[0].history()),
    'Porcupine accepts the database on a local claim': judge(databases[1].history()),
    ...checkHistory(facts),
  });
  printTable(
    'Consistency',
    ['', 'count'],
    figures.map(([what, count]) => [what, String(count)]),
  );
  for (const [claim, violations] of verdicts) {
    console.log(violations.length === 0 ? `holds: ${claim}` : `VIOLATED ${violations.length} times: ${claim}`);
    for (const violation of violations.slice(0, 5)) console.log(`  ${violation}`);
  }
  const missing = figures.filter(([, count]) => count === 0).map(([what]) => what);
  if (missing.length > 0) console.log(`The run was too short: it had no ${missing.join(', ')}`);
  if (missing.length > 0 || verdicts.some(([, violations]) => violations.length > 0)) process.exitCode = 1;
}

const scratch = mkdtempSync(join(tmpdir(), 'shoal-judge-'));
process.on('exit', () => rmSync(scratch, { recursive: true }));
const judge = buildJudge(scratch);
const rig = await openHosts(flags.witness, flags.plant);
const peers = rig.hosts.slice(0, -1);
const faults = faultsOn(rig, peers);
const facts: Fact[] = [];
let office;
let databases = [];

async function close(): Promise<void> {
  await Promise.all([...databases.map((each) => each.stop()), rig.close()]);
}

endWithUs({ close, kill: () => undefined });
const trial = {
  stage: { close },
  beforeClose() {
    if (flags.history) writeFileSync(flags.history, facts.map((fact) => `${JSON.stringify(fact)}\n`).join(''));
  },
};

await runTrial(trial, async () => {
  office = await startOffice(rig);
  await deploy();
  const servers = peers.filter(({ node }) => !node.isWitness).map(({ ip }) => ip);
  databases = Object.values(nodePorts).map((port) => startAppending(office.spawn, servers, port));
  const clients = office.spawn([
    process.execPath,
    join(import.meta.dirname, 'load/roles.ts'),
    'consistency',
    JSON.stringify(office.kubeconfigs),
  ]);
  clients.stderr.pipe(process.stderr);
  createInterface(clients.stdout).on('line', (line) => facts.push(JSON.parse(line)));

  const healing: string[] = [];
  await playRounds().catch((error) => healing.push(String(error)));
  clients.stdin.end();
  await Promise.all(databases.map((each) => each.stop()));
  await until('the last answers', () => facts.some(({ type }) => type === 'end'), patienceMs);
  if (healing.length === 0) for (const each of databases) await until('the last lists', each.readAll, patienceMs);
  else for (const peer of peers) console.log(`── ${peer.name}\n${peer.peerLog().slice(-3_000)}`);
  report(healing);
});
