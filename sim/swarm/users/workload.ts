// Who uses the cluster in a run: users with applications, with namespaces, with pods that end, with Jobs;
// users that share registers; readers of logs, informers, an operator; a crowd, a family, an evictor, a
// rival, a balancer, a releaser; one with a quota, and one whose pods matter more than theirs; one who keeps
// books of all that he writes, a guest, a historian, somebody who can't wait; one who replaces pods by force,
// one with CronJobs, and one who writes much at once.
// What always holds: what they ask for in the end fits the machines, even while a rollout has pods to spare,
// so that everything wanted can come about once faults are over.

import type { KubeObject, Pod } from '../../../cluster/objects/types.ts';
import { assert } from '../../../cluster/assert.ts';
import { createRandom, hash32, hashText } from '../../../cluster/random.ts';
import { leaderOf } from '../../world/losing.ts';
import { machineCapacity } from '../../world/machine.ts';
import { startBalancer } from './balancer.ts';
import { startBatcher } from './batcher.ts';
import { startBlunderer } from './blunderer.ts';
import { startBookkeeper } from './bookkeeper.ts';
import { createUserClient } from './client.ts';
import type { UserClient } from './client.ts';
import { startCrowd } from './crowd.ts';
import { startDaemon } from './daemon.ts';
import { startDatabase } from './database.ts';
import { startDeployer } from './deployer.ts';
import { startEvictor } from './evictor.ts';
import { startExplorer } from './explorer.ts';
import { startFamily } from './family.ts';
import { startGuest } from './guest.ts';
import { startHasty } from './hasty.ts';
import { startHistorian } from './historian.ts';
import { startImporter } from './importer.ts';
import { startJobber } from './jobber.ts';
import { startKeeper } from './keeper.ts';
import { startLodger } from './lodger.ts';
import { startLoner } from './loner.ts';
import { earlierUserNames, userNames } from '../../world/faults/users.ts';
import { startNotable } from './notable.ts';
import { startOperator } from './operator.ts';
import { startPlacer } from './placer.ts';
import { startProber } from './prober.ts';
import { startReader } from './reader.ts';
import { startRegistrar } from './registrar.ts';
import { startReleaser } from './releaser.ts';
import { startReplacer } from './replacer.ts';
import { startResolver } from './resolver.ts';
import { startRival } from './rival.ts';
import { startTenant } from './tenant.ts';
import { startTicker } from './ticker.ts';
import { startWatcher } from './watcher.ts';
import { startClaimant } from './claimant.ts';
import { startDispatcher } from './dispatcher.ts';
import { startElector } from './elector.ts';
import { startExtender } from './extender.ts';
import { startMonitor } from './monitor.ts';
import { startMounter } from './mounter.ts';
import { startNetworker } from './networker.ts';
import { startPlanner } from './planner.ts';
import { startResizer } from './resizer.ts';
import { startScaler } from './scaler.ts';
import { startSigner } from './signer.ts';
import { startSingleton } from './singleton.ts';
import { startTinkerer } from './tinkerer.ts';
import { startAnnouncer } from './announcer.ts';
import { startPublisher } from './publisher.ts';
import { startSubscriber } from './subscriber.ts';
import { startArchivist } from './archivist.ts';
import { startAttacher } from './attacher.ts';
import { startGadgeteer } from './gadgeteer.ts';
import { startPusher } from './pusher.ts';
import { startTuner } from './tuner.ts';
import type { WatcherOptions } from './watcher.ts';
import type { World } from '../../world/world.ts';
import { startHoarder } from './hoarder.ts';

const deployers = 3, jobbers = 2, registrars = 3, tenants = 1, readers = 1;
/** Of all machines' processors: what applications ask for together. The rest is for jobs and rollouts. */
const applicationsPercent = 60;
const jobCpuMilli = 100, releaseCpuMilli = 20;
/** Most of a machine. */
const notableCpuMilli = 1_500;
/** Pods of a crowd's wave: with what is there already more than fits on a few machines. */
const crowdMax = 12;
const registers = ['register-1', 'register-2'] as const;

const runs = (object: KubeObject): boolean => (object as Pod).status?.phase === 'Running';

const watched: readonly Omit<WatcherOptions, 'oracle'>[] = [
  { path: '/api/v1/pods', scope: { prefix: 'core/pods/', selects: null }, selector: '' },
  {
    path: '/apis/apps/v1/namespaces/default/deployments', selector: '',
    scope: { prefix: 'apps/deployments/default/', selects: null },
  },
  {
    path: '/api/v1/namespaces/default/configmaps', selector: '',
    scope: { prefix: 'core/configmaps/default/', selects: null },
  },
  {
    path: '/api/v1/pods', scope: { prefix: 'core/pods/', selects: runs },
    selector: 'fieldSelector=status.phase%3DRunning',
  },
];

/** Starts the users that the world's plan names, all if it names none, and says which. */
export function startUsers(world: World, isRead = (_namespace: string): boolean => true): readonly string[] {
  const { plan, heap, checker } = world;
  const started: string[] = [], wanted = plan.users ?? (plan.setup === undefined ? earlierUserNames : userNames);
  // Each draws from a generator of its own, so that leaving one out moves no other.
  const user = (name: string, start: (client: UserClient) => void): void => {
    assert(userNames.includes(name), `${name} is not among the names of users`);
    if (!wanted.includes(name)) return;
    started.push(name);
    start(createUserClient(world, name, createRandom(hash32(plan.seed, hashText(name)))));
  };
  const during = { untilMs: plan.healMs, nowMs: heap.nowMs, isRead };
  // What is left in the end must hold it all.
  const hasWitness = plan.witnessPeer !== undefined && (plan.core?.includes(plan.witnessPeer) ?? true);
  const peers = (plan.core?.length ?? plan.peers) - Number(hasWitness);
  const share = Math.floor(peers * machineCapacity.cpuMilli * applicationsPercent / 100 / deployers);
  const applications = Array.from({ length: deployers }, (_, i) => `app-${i + 1}`);
  for (let n = 1; n <= deployers; n += 1) {
    user(`deployer-${n}`, (client) => {
      const cpuMilli = [100, 200, 300][client.random.below(3)] ?? 100;
      // One pod more than wanted during a rollout, and ten millicores of a sidecar each.
      const replicasMax = Math.min(8, Math.floor(share / (cpuMilli + 10)) - 1);
      startDeployer(client, { name: `app-${n}`, cpuMilli, replicasMax: Math.max(1, replicasMax), ...during });
    });
  }
  for (let n = 1; n <= jobbers; n += 1) {
    const options = { name: `job-${n}`, cpuMilli: jobCpuMilli, ...during };
    user(`jobber-${n}`, (client) => startJobber(client, options));
  }
  user('batcher', (client) => startBatcher(client, { name: 'batch', cpuMilli: jobCpuMilli, ...during }));
  for (let n = 1; n <= registrars; n += 1) {
    user(`registrar-${n}`,
      (client) => startRegistrar(client, { registers, oracle: checker.clients, ...during }));
  }
  for (let n = 1; n <= tenants; n += 1) {
    const options = { name: `tenant-${n}`, cpuMilli: jobCpuMilli, ...during };
    user(`tenant-${n}`, (client) => startTenant(client, options));
  }
  for (let n = 1; n <= readers; n += 1) {
    user(`reader-${n}`, (client) => startReader(client, { report: world.report, ...during }));
  }
  const waves = Math.min(crowdMax, 2 * peers + 1);
  user('crowd', (client) => startCrowd(client, { countMax: waves, ...during }));
  user('blunderer', (client) =>
    startBlunderer(client, { name: 'blunder', cpuMilli: jobCpuMilli, ...during }));
  user('notable', (client) =>
    startNotable(client, { name: 'notable', cpuMilli: notableCpuMilli, ...during }));
  user('importer', (client) => startImporter(client, {
    ...during, through: () => (client.random.chance(1, 2) ? leaderOf(world)?.number : null)
      ?? client.random.between(1, plan.peers),
  }));
  user('prober', (client) => startProber(client, during));
  user('database', (client) => startDatabase(client, during));
  user('explorer', (client) => startExplorer(client, world.report, during));
  user('family', (client) => startFamily(client, { name: 'family', ...during }));
  user('lodger', (client) => startLodger(client, { name: 'lodging', ...during }));
  user('bookkeeper', (client) =>
    startBookkeeper(client, { homes: ['books', 'books-2'], report: world.report, ...during }));
  user('guest', (client) => startGuest(client, { report: world.report, ...during }));
  user('hasty', (client) => startHasty(client, { report: world.report, ...during }));
  user('historian', (client) =>
    startHistorian(client, { history: checker.history, oracle: checker.watches, ...during }));
  user('replacer', (client) => startReplacer(client, { name: 'replaced', cpuMilli: 50, ...during }));
  user('ticker', (client) => startTicker(client, { name: 'ticking', cpuMilli: 50, ...during }));
  user('evictor', (client) => startEvictor(client, { application: 'app-2', ...during }));
  user('resolver', (client) => startResolver(client, world, applications));
  user('rival', (client) => startRival(client, { application: 'app-1', ...during }));
  user('balancer', (client) => startBalancer(client, {
    names: applications, history: checker.history, report: world.report, ...during,
  }));
  const releases = { name: 'release', cpuMilli: releaseCpuMilli, report: world.report, ...during };
  user('releaser', (client) => startReleaser(client, releases));
  // With one machine to cordon there would be nowhere to go.
  const nodes = world.machines.map(({ name }) => name);
  user('daemon', (client) => startDaemon(client, nodes, during));
  const watching = { nodes, history: checker.history, report: world.report };
  if (nodes.length > 1) user('operator', (client) => startOperator(client, { ...watching, ...during }));
  user('placer', (client) => startPlacer(client, { nodes, ...during }));
  user('singleton', (client) => startSingleton(client, during));
  user('loner', (client) => startLoner(client, during));
  user('scaler', (client) => startScaler(client, world, during));
  user('dispatcher', (client) => startDispatcher(client, during));
  user('mounter', (client) => startMounter(client, during));
  user('claimant', (client) => startClaimant(client, nodes, during));
  user('networker', (client) => startNetworker(client, world, during));
  user('resizer', (client) => startResizer(client, nodes, during));
  user('planner', (client) => startPlanner(client, during, world.equipment.devices === undefined));
  user('tinkerer', (client) => startTinkerer(client, nodes, during));
  user('monitor', (client) => startMonitor(client, world, during));
  user('extender', (client) => startExtender(client, during));
  user('signer', (client) => startSigner(client, during));
  user('tuner', (client) => startTuner(client, nodes, during));
  user('elector', (client) => startElector(client, world, during));
  user('hoarder', (client) => startHoarder(client, world, during));
  user('keeper', (client) => startKeeper(client, world, during));
  user('announcer', (client) => startAnnouncer(client, during));
  user('publisher', (client) => startPublisher(client, world, during));
  user('subscriber', (client) => startSubscriber(client, world, during));
  const { csi, devices, images, volumeTasks } = world.equipment;
  if (csi) user('attacher', (client) => startAttacher(client, world, csi, during));
  if (devices) user('gadgeteer', (client) => startGadgeteer(client, world, devices, during));
  if (images) user('pusher', (client) => startPusher(client, world, images, during));
  if (volumeTasks) user('archivist', (client) => startArchivist(client, world, volumeTasks, during));
  watched.forEach((what, n) => {
    user(`watcher-${n + 1}`, (client) => startWatcher(client, { ...what, oracle: checker.watches }));
  });
  return started;
}
