// The simulated cluster of an owner's week: real peers, with an ingress and a backup schedule.

import { volumeRecords } from '../../cluster/objects/records/volumes/replicated-volume.ts';
import { createRandom } from '../../cluster/random.ts';
import { get, list } from '../../cluster/state/query.ts';
import { createState } from '../../cluster/state/state.ts';
import { allVolumeHealth } from '../../cluster/state/volumes/replicated-volumes.ts';
import { ingressManifest } from '../../runtime/admin/ingress/manifest.ts';
import { createClient } from '../../sdk/client.ts';
import { createLoop } from '../../sim/scenario/runner/loop.ts';
import { observer } from '../../sim/world/check/no-checks.ts';
import { leaderOf, membersOn } from '../../sim/world/losing.ts';
import { jumpClock } from '../../sim/world/machine.ts';
import { createSimVolumeTasks } from '../../sim/world/ports/volume-tasks.ts';
import { quietPlan } from '../../sim/world/quiet-plan.ts';
import { createWorld } from '../../sim/world/world.ts';
import { authorities } from './kubeconfigs.ts';
import { watchCreations } from './loops.ts';
import { createMachines } from './machines.ts';
import { userNameOf } from '../../cluster/objects/records/grants.ts';

export const repository = { location: 'rest:https://backups.example.com/', password: 'secret', id: 'f00' };

/** `hostOf` gives the options of a machine's container engine, by the machine's number. */
export function createCluster(week, hostOf) {
  const { seed, peers, witness, isOld, founding } = week;
  const names = week.names ?? Array.from({ length: peers }, (_, i) => `peer-${i + 1}`);
  let state = createState();
  // A peer's state changes in place.
  let seen = { term: 0, revision: 0 };
  const loopIn = watchCreations();
  function follow(peer) {
    const next = peer.state();
    // A recovery may go on from an earlier revision, in a later term.
    if (next.term < seen.term || (next.term === seen.term && next.revision <= seen.revision)) return;
    state = next;
    seen = { term: next.term, revision: next.revision };
    const found = loopIn(state, world.heap.nowMs());
    if (found !== undefined) loop.spawn(Promise.reject(found));
  }
  // The simulator's own checks would take most of the time, and the swarm runs them.
  const history = {
    get state() {
      return state;
    },
    lastVersion: (key) => get(state, key),
  };
  const snapshots = createSimVolumeTasks({ hasHealed: () => true, state: () => state }, createRandom(seed));
  const nodes = names.map((name, i) => ({
    name,
    voter: i === 0 || peers > 2,
    config: {},
    founding,
    host: hostOf(i + 1),
  }));
  const plan = {
    ...quietPlan({ seed, peers: names.length }),
    ...(witness && { witnessPeer: names.indexOf(witness) + 1 }),
    ...(week.equipment && { setup: { equipment: week.equipment } }),
    // This fault never strikes. A plan that has one founds its cluster at the previous release's feature level.
    ...(isOld && { faults: [{ kind: 'upgrade' }] }),
  };
  const world = createWorld(plan, {
    nodes,
    createChecker: () => ({ ...observer(follow), history }),
    volumeTasks(node, schedule, deliver) {
      const machine = world.machines.find(({ name }) => name === node);
      const run = machine.runs;
      const later = (ms, work) => schedule(ms, () => machine.life?.run === run && work());
      return snapshots.open({ machine, later, deliver });
    },
  });
  const loop = createLoop(world);
  const sleep = (ms) => new Promise((resolve) => loop.after(ms, resolve));
  const machines = createMachines(world, nodes, week);
  const leader = () => leaderOf(world);

  /** Resolves with whether `holds` has become true in time. */
  async function within(ms, holds, everyMs = 1_000) {
    const untilMs = loop.now() + ms;
    while (!holds() && loop.now() < untilMs) await sleep(everyMs);
    return holds();
  }

  /** Calls `judge` until the week ends, which it does if that throws. */
  function watch(everyMs, judge) {
    loop.after(everyMs, () => {
      try {
        judge();
        watch(everyMs, judge);
      } catch (error) {
        loop.spawn(Promise.reject(error));
      }
    });
  }

  let knownMembers = [];
  /** According to the last leader that was asked. */
  function members() {
    const node = leader();
    if (node !== null) knownMembers = membersOn(node).map((each) => ({ ...each, leader: each.id === node.id }));
    return knownMembers;
  }

  /** Passes a request of the client library to a peer. It is an administrator's, unless it names a `grant`. */
  function deliver(number, { method, path: url, body, contentType, grant }, ears) {
    const [path, query = ''] = url.split('?');
    const headers = { accept: 'application/json', ...(contentType && { 'content-type': contentType }) };
    if (grant !== undefined) headers['impersonate-user'] = userNameOf(grant);
    world.request(number, { method, path, query, headers, body: body ? Buffer.from(body) : null }, ears);
  }

  const request = (sent) =>
    new Promise((resolve, reject) =>
      deliver(1, sent, {
        answer: (answer) => loop.after(0, () => resolve(answer)),
        broken: (reason) => loop.after(0, () => reject(new Error(reason))),
      }),
    );

  const client = createClient({ request }, 'test');

  async function start() {
    machines.all.forEach(machines.startPeer);
    while (leader() === null) await sleep(100);
    await sleep(isOld ? 10_000 : 2_000);
    const acme = week.hasCertificates ? { email: 'you@example.com', directory: 'https://acme.test/dir' } : undefined;
    for (const object of ingressManifest({ image: 'traefik:1', isDefault: true, extraArgs: [], acme }))
      await client.apply(object);
    const destination = { key: 'a2V5', repository, directory: null };
    if (week.hasRepository !== false) await client.request('PATCH', '/shoal/v1/backup/schedule', { destination });
    await sleep(6_000);
  }

  /** Previews need this, and a simulated node doesn't report it by itself. */
  async function reportPodNetworks() {
    for (const node of list(state, 'core/nodes'))
      await client.patch(node, { metadata: { annotations: { 'shoal.dev/lans': '10.0.0.0/24' } } });
  }

  let calmFromMs = 0;
  /** Kills the leader's process for a while. Its containers go on. */
  function killLeader(forMs) {
    const number = leader()?.number;
    if (number === undefined) return;
    world.crash(number);
    loop.after(forMs, () => world.start(number));
    calmFromMs = Math.max(calmFromMs, loop.now() + forMs + 10_000);
  }

  function cutPower(name, forMs) {
    const machine = machines.named(name);
    machines.switchOff(machine);
    loop.after(forMs, () => machines.switchOn(machine));
    calmFromMs = Math.max(calmFromMs, loop.now() + forMs + 30_000);
  }

  /** Tells the simulator's checks that the owner gives up the writes that these nodes' copies lack. */
  function acceptCopiesOn(holders) {
    for (const { metadata } of list(state, volumeRecords))
      for (const name of holders) world.replication.accepted(name, metadata.name);
  }

  function advanceWallClocks(ms) {
    for (const node of world.machines) {
      node.wallJumpMs += ms;
      if (node.life !== null) jumpClock(node, node.life.clock, plan);
    }
  }

  /** Empties every machine. */
  function destroy() {
    machines.all.forEach(machines.wipe);
    machines.authority = authorities.restored;
    state = createState();
    seen = { term: 0, revision: 0 };
    knownMembers = [];
  }

  return {
    world,
    loop,
    snapshots,
    machines,
    state: () => state,
    status: () => leader()?.life.peer.status(),
    cordoned: () =>
      list(state, 'core/nodes').flatMap(({ metadata, spec }) => (spec?.unschedulable ? metadata.name : [])),
    /** Whether the faults have been over for long enough that every peer has caught up. */
    isCalm: () => loop.now() >= calmFromMs,
    isOff: (number) => !machines.isOn(machines.all[number - 1]),
    hasLeader: () => leader() !== null,
    hasAllCopies: () => allVolumeHealth(state).every(({ health }) => health === 'Healthy'),
    members,
    sleep,
    within,
    watch,
    reportPodNetworks,
    deliver,
    client,
    start,
    killLeader,
    cutPower,
    acceptCopiesOn,
    advanceWallClocks,
    destroy,
  };
}
