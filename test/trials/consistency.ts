// Checks that reads, writes and lists through real members are linearizable, and watches ordered, complete and
// resumable, under kills, pauses, cuts, compaction and changes of voters. Three members vote, and a fourth takes over
// from a lost one. Clients use all four.
//   --minutes N     how long the faults go on (default: 10)
//   --plant NAME    gives the peers a bug, stale-read or dropped-event, so that the trial must fail
//   --history FILE  saves what the clients saw, as lines of JSON

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import type { PeerStatus } from '../../actors/member/status/status.ts';
import { printTable } from '../../bench/figures.ts';
import { assert } from '../../cluster/assert.ts';
import { until } from '../e2e/cluster.ts';
import { patienceMs, printLogs, shoalCommand, startHostCluster } from '../e2e/host-cluster.ts';
import type { HostPeer } from '../e2e/host-cluster.ts';
import { checkHistory } from './consistency/check.ts';
import { namespace } from './consistency/clients.ts';
import { isEvent, isUnknown } from './consistency/history.ts';
import type { Fact } from './consistency/history.ts';
import { plants, plantVariable } from './consistency/patches.ts';
import { startRole } from './load/traffic-load.ts';

interface Roles {
  readonly leader: HostPeer;
  readonly follower: HostPeer;
  readonly learner: HostPeer;
}

const { values: flags } = parseArgs({
  options: { minutes: { type: 'string', default: '10' }, plant: { type: 'string' }, history: { type: 'string' } },
});
assert(Number(flags.minutes) > 0, '--minutes needs a positive number');
assert(flags.plant === undefined || flags.plant in plants, `--plant is one of ${Object.keys(plants).join(', ')}`);
process.env[plantVariable] = flags.plant ?? '';

const shoal = shoalCommand.toSpliced(1, 0, '--import', join(import.meta.dirname, 'consistency/preload.ts'));
/** Longer than an election. */
const faultMs = 6_000;

/** They take turns. */
const faults: Readonly<Record<string, (roles: Roles) => Promise<unknown>>> = {
  'partition the leader': ({ leader }) => partition(leader),
  'pause the leader': ({ leader }) => pause(leader),
  'replace a voter': ({ follower, learner }) =>
    kill([follower], () =>
      until('the learner to vote', async () => (await votersOf(learner)).includes(learner.name), patienceMs),
    ),
  'cut the leader': ({ leader }) => cut(leader),
  'partition the learner': ({ learner }) => partition(learner),
  'kill the leader': ({ leader }) => kill([leader]),
  'pause a follower and partition the leader': ({ leader, follower }) =>
    Promise.all([pause(follower), partition(leader)]),
  'kill all': () => kill(peers),
  'partition a follower': ({ follower }) => partition(follower),
};

/** Clients still reach it, but no peer does. */
async function partition(peer: HostPeer): Promise<void> {
  const rule = ['INPUT', '!', '-s', router.ip, '-i', 'eth0', '-j', 'DROP'],
    outgoing = ['OUTPUT', '!', '-d', router.ip, '-o', 'eth0', '-j', 'DROP'];
  for (const each of [rule, outgoing]) await peer.ok(['iptables', '-I', ...each]);
  await sleep(2 * faultMs);
  for (const each of [rule, outgoing]) await peer.ok(['iptables', '-D', ...each]);
}

async function cut(peer: HostPeer): Promise<void> {
  peer.cut();
  await sleep(faultMs);
  peer.heal();
}

async function pause({ dir }: HostPeer): Promise<void> {
  const pid = Number.parseInt(readFileSync(join(dir, 'shoal/pid'), 'utf8'), 10);
  process.kill(pid, 'SIGSTOP');
  await sleep(faultMs);
  process.kill(pid, 'SIGCONT');
}

async function kill(victims: readonly HostPeer[], meanwhile?: () => Promise<unknown>): Promise<void> {
  await Promise.all(victims.map((peer) => peer.stop('SIGKILL')));
  await meanwhile?.();
  await Promise.all(victims.map((peer) => peer.start([...shoal, 'start'])));
}

const statusOf = async (peer: HostPeer): Promise<PeerStatus> =>
  JSON.parse(await peer.kubectl('get', '--raw', '/shoal/v1/status')) as PeerStatus;

const votersOf = async (peer: HostPeer): Promise<string[]> =>
  (await statusOf(peer)).members.filter(({ voter }) => voter).map(({ name }) => name);

/** Waits until a write has succeeded through each peer, and three of them vote. */
async function healthy(): Promise<Roles> {
  const from = facts.length;
  const hasWritten = ({ name }: HostPeer): boolean =>
    facts.slice(from).some((fact) => fact.type === 'request' && fact.peer === name && isAcknowledged(fact));
  await until('a write through each peer', () => peers.every(hasWritten), patienceMs);
  return until(
    'three voters and a leader',
    async () => {
      const { members } = await statusOf(cluster.peer(1));
      const [leader, follower, learner] = [
        members.filter((member) => member.leader),
        members.filter((member) => member.voter && !member.leader),
        members.filter((member) => !member.voter),
      ].map((group) => peers.find(({ name }) => name === group[0]?.name));
      return leader && follower && learner && { leader, follower, learner };
    },
    patienceMs,
  );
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
  const logged = (line: string): number => peers.flatMap((peer) => peer.log().split(line).slice(1)).length;
  const watches = [...Map.groupBy(facts.filter(isEvent), ({ watcher }) => watcher).values()];
  const count = (test: (fact: Fact) => boolean): number => facts.filter(test).length;
  return {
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

const cluster = await startHostCluster({ lans: [0, 0, 0, 0], docker: false, flags: ['--runtime', 'process'], shoal });
const { peers, router } = cluster,
  facts: Fact[] = [];
try {
  await cluster.peer(1).kubectl('create', 'namespace', namespace);
  const kubeconfigs = Object.fromEntries(peers.map(({ name, kubeconfig }) => [name, kubeconfig]));
  const stopClients = startRole(router, 'consistency', kubeconfigs, facts);
  const turns = Object.entries(faults),
    startMs = performance.now();
  for (let n = 0; performance.now() < startMs + Number(flags.minutes) * 60_000; n++) {
    const [name, inject] = turns[n % turns.length]!,
      roles = await healthy();
    const seconds = Math.round((performance.now() - startMs) / 1_000);
    console.log(`${seconds} s: ${name} (leader ${roles.leader.name}, learner ${roles.learner.name})`);
    await inject(roles);
  }
  await healthy();
  await watchersCatchUp();
  stopClients();
  await until('the last answers', () => facts.some(({ type }) => type === 'end'), patienceMs);

  const figures = Object.entries(coverage()),
    verdicts = Object.entries(checkHistory(facts));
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
} catch (error) {
  printLogs(peers);
  throw error;
} finally {
  if (flags.history) writeFileSync(flags.history, facts.map((fact) => `${JSON.stringify(fact)}\n`).join(''));
  await cluster.close();
}
