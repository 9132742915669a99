// Restores a run's last backup as a new cluster on empty machines, one of which loses power meanwhile. Users' objects
// must be back, and each saved claim must mount with the blocks of its snapshot.

import { uuid } from '../../actors/core/core.ts';
import { restoredClaims } from '../../cluster/backup/restored-claims.ts';
import { firstState } from '../../cluster/backup/restored-state.ts';
import { canonicalText } from '../../cluster/canonical.ts';
import { index } from '../../cluster/ids.ts';
import { resources } from '../../cluster/objects/objects.ts';
import type { Birth } from '../../cluster/objects/objects.ts';
import { storage } from '../../cluster/objects/kinds/storage.ts';
import type { PersistentVolumeClaim } from '../../cluster/objects/kinds/storage.ts';
import type { Deployment, Node, Pod } from '../../cluster/objects/types.ts';
import { workloads } from '../../cluster/objects/kinds/workloads.ts';
import { createRandom, hash32 } from '../../cluster/random.ts';
import type { Random } from '../../cluster/random.ts';
import { encodeState } from '../../cluster/state/snapshot.ts';
import { claimNamesOf } from '../world/check/audits/claims.ts';
import { createChecker } from '../world/check/checker.ts';
import { isDeleting, isHelperPod, nameOf } from '../world/check/facts/objects.ts';
import { isReady, isWell } from '../world/check/facts/phases.ts';
import { viewOfState } from '../world/check/facts/view.ts';
import { worldEpochMs } from '../world/ports/clock.ts';
import { contentsText } from '../world/ports/replicated/store.ts';
import type { ClusterBackup, SimVolumeTasks } from '../world/ports/volume-tasks.ts';
import { quietPlan } from '../world/quiet-plan.ts';
import { createWorld } from '../world/world.ts';
import type { World } from '../world/world.ts';
import { createUserClient } from './users/client.ts';
import type { UserClient } from './users/client.ts';
import { insist, patch, post } from './users/project.ts';
import { blockNamespaces, blocksOn, readerOf, until } from './users/read-back.ts';

const oracle = 'cluster-restores';
const powerCutMs = 5_000;
const healMs = 20_000;
const restoreMsMax = 240_000;

export function judgeClusterRestore(world: World): void {
  const tasks = world.equipment.volumeTasks;
  const backup = tasks?.backups.at(-1);
  if (tasks === undefined || backup === undefined) return;
  const random = createRandom(hash32(world.plan.seed, 0x72657374));
  const restored = restore(world, backup, random);
  for (const [id, contents] of tasks.repository) restored.equipment.volumeTasks?.repository.set(id, contents);

  for (const missing of readAll(restored, createUserClient(restored, 'restorer', random), backup, tasks)) {
    if (restored.heap.nowMs() >= restoreMsMax) restored.report(oracle, missing);
    if (restored.violation() !== null) break;
    restored.run(restored.heap.nowMs() + 1_000);
  }
  const violation = restored.violation();
  if (violation === null) world.checker.marks.reach('cluster-restored');
  else world.report(oracle, `in a cluster restored from revision ${backup.state.revision}: ${violation.message}`);
}

/** As `shoal restore --allow-empty-volumes` does. The other machines then join under their old names. */
function restore({ plan, heap }: World, backup: ClusterBackup, random: Random): World {
  const wallSkewMs = Math.ceil(heap.nowMs());
  const birth = (): Birth => ({ uid: uuid(random), nowWallMs: worldEpochMs + wallSkewMs });
  const claims = restoredClaims(backup.state, { contents: backup, allowsEmpty: true }, birth);
  const state = firstState(backup.state, birth, [], 'peer-1', claims);
  const { formed: _, clocks, ...quiet } = quietPlan({ seed: random.u32(), peers: plan.peers });
  const world = createWorld(
    { ...quiet, clocks: clocks.map((clock) => ({ ...clock, wallSkewMs })), setup: { equipment: ['restic'] } },
    // The checks of single steps need each object's history from its creation, so only outcomes are judged here.
    { createChecker: (_report, disks, nowMs, once) => createChecker(() => {}, disks, nowMs, once, state) },
  );

  const { id, name, disk } = world.machine(1);
  const meta = { index: index(state.revision), term: state.term, members: [{ id, name, addresses: [], voter: true }] };
  const snapshot = { meta, data: encodeState(state) };
  disk.open(() => {}).port.write({ token: 1, hard: { term: state.term, vote: null }, entries: [], snapshot });
  disk.close();

  for (const { number } of world.machines) world.heap.at(random.below(number * 1_000), () => world.start(number));
  const victim = random.between(1, plan.peers);
  const cutMs = random.below(healMs - powerCutMs);
  world.heap.at(cutMs, () => world.crash(victim, true));
  world.heap.at(cutMs + powerCutMs, () => world.start(victim));
  return world;
}

/** Yields what it is waiting for. */
function* readAll(world: World, client: UserClient, backup: ClusterBackup, tasks: SimVolumeTasks): Generator<string> {
  const saved = viewOfState(backup.state);
  const view = viewOfState(world.checker.history.state);
  const nodes = (): readonly Node[] => view.list<Node>(resources.nodes).filter(isReady);
  while (world.heap.nowMs() < healMs || nodes().length < world.plan.peers) yield 'not every node is ready';
  // The users who tainted a node for a moment are not here to undo it.
  for (const node of nodes()) insist(client, patch(`/api/v1/nodes/${nameOf(node)}`, { spec: { taints: null } }));

  for (const { namespace, name, uid, snapshot } of backup.claims) {
    const claim = saved.get(storage.claims, namespace, name);
    if (!blockNamespaces.includes(namespace) || claim?.metadata.uid !== uid || isDeleting(claim)) continue;
    const pods = (): Pod[] =>
      view
        .list<Pod>(resources.pods, namespace)
        .filter((pod) => !isHelperPod(nameOf(pod)) && claimNamesOf(pod).includes(name));
    if (pods().length === 0) insist(client, post(`/api/v1/namespaces/${namespace}/pods`, readerOf(name)));
    yield* until(() => (pods().some(isWell) ? undefined : `no pod runs on claim ${name}`));
    const volume = view.get<PersistentVolumeClaim>(storage.claims, namespace, name)?.spec.volumeName ?? '';
    const found = contentsText(yield* blocksOn(world, () => pods().find(isWell), volume));
    const wanted = contentsText(tasks.repository.get(snapshot?.id ?? '')?.blocks ?? []);
    if (found !== wanted) world.report(oracle, `claim ${name} holds the blocks ${found}; expected ${wanted}`);
  }

  for (const resource of [workloads.statefulSets, resources.deployments]) {
    for (const { kind, metadata, spec } of blockNamespaces.flatMap((each) => saved.list<Deployment>(resource, each))) {
      const found = view.get<Deployment>(resource, metadata.namespace, metadata.name);
      if (found === null || canonicalText(found.spec) !== canonicalText(spec))
        world.report(oracle, `${kind} ${metadata.name} is not as it was in the backup`);
    }
  }
}
