// The end of a run for a user with data. Its pods must come back by themselves. Then it stops them, restores each of its
// backups, mounts every claim anew, and compares what it finds with what was written.

import { resources } from '../../../cluster/objects/objects.ts';
import { copiesAnnotation } from '../../../cluster/objects/kinds/replicated-class.ts';
import { localVolumeOf, storage } from '../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../cluster/objects/kinds/storage.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import { isFinished, taskLabel } from '../../../cluster/objects/records/backups/volume-task.ts';
import { leftoversOf } from '../../../cluster/state/volumes/leftovers.ts';
import { levelOf } from '../../../cluster/state/level.ts';
import { allVolumeHealth } from '../../../cluster/state/volumes/replicated-volumes.ts';
import { volumesPath } from '../../../cluster/state/volumes/volume-listing.ts';
import { allTasks, groupedTasks } from '../../../cluster/state/backups/volume-tasks.ts';
import { claimNamesOf } from '../../world/check/audits/claims.ts';
import type { ExcuseName } from '../../world/check/excuses.ts';
import { isWell } from '../../world/check/facts/phases.ts';
import { viewOfState } from '../../world/check/facts/view.ts';
import { replicatedLoss } from '../../world/lost-volumes.ts';
import { allBlocks, contentsText, isDamage } from '../../world/ports/replicated/store.ts';
import { readLocal } from '../../world/ports/volume-tasks.ts';
import type { World } from '../../world/world.ts';
import { isAnswered } from './client.ts';
import type { Call, UserClient } from './client.ts';
import { insist, post, remove } from './project.ts';
import type { GroupedTask } from '../../../cluster/objects/records/backups/volume-task.ts';

const oracle = 'data-reads-back';
/** The namespaces of `keeper` and `archivist`, whose pods write blocks. */
export const blockNamespaces: readonly string[] = ['replicated', 'archived'];

export interface Restore {
  readonly claim: string;
  readonly request: Call;
  readonly blocks: readonly number[];
}

/** Returns a function that tells whether everything has been read. */
export function readBack(
  client: UserClient,
  world: World,
  namespace: string,
  restores = (): readonly Restore[] => [],
): () => boolean {
  const { replication, equipment, plan } = world;
  const view = viewOfState(world.checker.history.state);
  /** The highest level that every peer's process supports. One that has missed its restart still runs the old release. */
  const supportedLevel = (): number =>
    Math.min(
      ...world.machines.map(({ life, release, lost }) => (lost ? 0 : ((life?.release ?? release)?.maxLevel ?? 0))),
    );
  const isLevelDue = (): boolean => supportedLevel() > levelOf(world.checker.history.state);
  const podsPath = `/api/v1/namespaces/${namespace}/pods`;
  const pods = (): readonly Pod[] => view.list<Pod>(resources.pods, namespace);
  const volumeOf = (claim: string): PersistentVolume | null =>
    view.get(storage.volumes, '', view.get<PersistentVolumeClaim>(storage.claims, namespace, claim)?.spec.volumeName);
  const isGone = (node: string | undefined): boolean =>
    !world.machines.some(({ name, lost, replaced }) => name === node && !lost && !replaced);

  /** Whether the plan has taken so much of the claim's volume that it may never work again. */
  function lossOf(claim: string): ExcuseName | null {
    const volume = volumeOf(claim);
    if (volume === null) return null;
    const local = localVolumeOf(volume);
    if (local !== null) return isGone(local.node) ? 'local-volume-lost' : null;
    return replicatedLoss(world, volume);
  }

  const hasVolume = (claim: string): boolean => volumeOf(claim) !== null && lossOf(claim) === null;
  const podsWithData = (): readonly Pod[] => pods().filter((pod) => claimNamesOf(pod).some(hasVolume));
  /** A pod that its node has stopped for a shutdown or evicted stays as Failed, while another takes over its claim. */
  const isReplaced = (pod: Pod): boolean =>
    ['Terminated', 'Evicted'].includes(pod.status?.reason ?? '') &&
    pods().some((other) => isWell(other) && claimNamesOf(other).join() === claimNamesOf(pod).join());

  /** Deletes the claim and its retained volume, and creates both again. */
  function* recreate(claim: string, { metadata, spec }: PersistentVolume): Generator<string> {
    const { name, annotations } = metadata;
    const claims = `/api/v1/namespaces/${namespace}/persistentvolumeclaims`;
    yield* answered(remove(`${claims}/${claim}`));
    yield* answered(remove(`/api/v1/persistentvolumes/${name}`));
    yield* until(() =>
      (view.get(storage.volumes, '', name) ?? view.get(storage.claims, namespace, claim))
        ? `${name} has not been deleted`
        : undefined,
    );
    // Nodes list their leftover files every 10 s. A prune without `force` must leave the data alone.
    const waitSeconds = client.random.chance(1, 2) ? 12 : client.random.below(4);
    for (let seconds = waitSeconds; seconds > 0; seconds -= 1) yield `${name} is deleted`;
    if (leftoversOf(world.checker.history.state, name).length > 0)
      yield* answered(post(`${volumesPath}/prune`, { names: [name] }));
    const { claimRef: _, ...free } = spec;
    yield* answered(post('/api/v1/persistentvolumes', { metadata: { name, annotations }, spec: free }));
    const { storageClassName, accessModes, capacity } = spec;
    const wanted = { storageClassName, accessModes, volumeName: name, resources: { requests: capacity } };
    yield* answered(post(claims, { metadata: { name: claim }, spec: wanted }));
    client.mark('retained-volume-recreated');
  }

  /** Has damaged copies compared. A majority must repair them, and without one the user must be told. */
  function* repair(volume: string): Generator<string> {
    const files = (): readonly (readonly number[])[] =>
      world.machines
        .flatMap(({ engine, lost }) => (!lost && engine.stores.get(volume)?.file) || [])
        .map(({ blocks }) => blocks);
    /** For each block that is damaged on some copies but not on all, on how many. */
    const counts = (): number[] =>
      allBlocks
        .map((block) => files().filter((blocks) => isDamage(blocks[block])).length)
        .filter((count) => count > 0 && count < files().length);
    const hasMajority = (): boolean =>
      files().length >= 3 && Math.max(...counts()) === 1 && !replication.isDisputed(volume);
    const isReported = (): boolean =>
      allVolumeHealth(world.checker.history.state).some(
        ({ name, copies }) => name === volume && copies.some(({ state }) => state === 'Suspect'),
      );
    if (counts().length === 0) return;
    if (replication.filesOf(volume).some(({ isGone }) => isGone)) return world.excuse('copy-on-lost-node');
    yield* answered(post(`${volumesPath}/compare`, { volume }));
    while (counts().length > 0) {
      if (!hasMajority() && isReported()) return world.excuse('damage-without-majority');
      yield `a comparison has not ${hasMajority() ? 'repaired' : 'reported'} the damage to volume ${volume}`;
    }
    client.mark('damage-repaired');
  }

  /** Waits until other nodes have taken over the copies of those that are lost for good. */
  function* rebuild(claim: string): Generator<string> {
    const { name = '', annotations } = volumeOf(claim)?.metadata ?? {};
    if (!world.machines.some(({ lost, engine }) => lost && engine.files.keys().some((path) => path.startsWith(name))))
      return;
    const live = world.machines.filter(({ lost }) => !lost);
    const wanted = Math.min(live.length, Number(annotations?.[copiesAnnotation]));
    const whole = (): number =>
      live.filter((each) => each.engine.stores.has(name) && !replication.isBehind(each.name, name)).length;
    while (hasVolume(claim) && whole() < wanted)
      yield `volume ${name} has ${whole()} of ${wanted} copies on live nodes`;
  }

  /** Returns the status of the first real answer. */
  function* answered(call: Call): Generator<string, number> {
    let status = null as number | null;
    const send = (): void =>
      client.call(call, (result) => (isAnswered(result) ? (status = result.status) : client.later(1_000, send)));
    send();
    while (status === null) yield `${call.method} ${call.path} has not been answered`;
    return status;
  }

  /** As `shoal restore --namespace` does. No claim may appear before the switch is allowed, nor without the others. */
  function* restoreTogether(group: readonly Restore[]): Generator<string, number> {
    const tasks = (): readonly GroupedTask[] => groupedTasks(world.checker.history.state);
    let allowed = [0];
    world.checker.onCommit(() => {
      const { length } = group.filter(({ claim }) => view.get(storage.claims, namespace, claim) !== null);
      if (tasks().length > 0 && !allowed.includes(length))
        world.report(oracle, `${length} of a group's ${group.length} claims have switched`);
    });
    const body = { action: 'restore-group', backup: 'last', restores: group.map(({ request }) => request.body) };
    const status = yield* answered(post(`${volumesPath}/tasks`, body));
    const id = tasks()[0]?.group.id;
    for (let seconds = client.random.below(10); seconds > 0; seconds -= 1) yield 'a group of claims is being filled';
    allowed = [0, group.length];
    const isHolding = (): boolean => tasks().every(({ phase }) => phase === 'holding');
    while (!isHolding()) yield* answered(post(`${volumesPath}/switch`, { id }));
    while (tasks().length > 0) yield* answered(post(`${volumesPath}/open`, { id }));
    client.mark('group-restored');
    return status;
  }

  /** Yields what it is waiting for, and is resumed a second later. */
  function* steps(): Generator<string> {
    const unfinished = (): string[] =>
      allTasks(world.checker.history.state).flatMap((task) =>
        'claim' in task && task.claim.namespace === namespace && !isFinished(task) && hasVolume(task.claim.name)
          ? `the ${task.action} of claim ${task.claim.name} is still ${task.phase}`
          : [],
      );
    const unwell = (): string[] =>
      podsWithData().flatMap((pod) =>
        isWell(pod) || isReplaced(pod) ? [] : `pod ${pod.metadata.name} has not come back`,
      );
    yield* until(() => [...unfinished(), ...unwell()][0]);
    if (podsWithData().some(isReplaced)) world.excuse('failed-pod-replaced');
    yield* until(() => (isLevelDue() ? 'all peers are upgraded, but the feature level is old' : undefined));

    for (const workload of ['statefulsets/db', 'deployments/files'])
      insist(client, remove(`/apis/apps/v1/namespaces/${namespace}/${workload}`));
    yield* until(() => podsWithData().map(({ metadata }) => `pod ${metadata.name} has not stopped`)[0]);

    const expected = new Map<string, readonly number[] | null>();
    for (const { metadata } of view.list<PersistentVolumeClaim>(storage.claims, namespace)) {
      const loss = lossOf(metadata.name);
      if (loss !== null) world.excuse(loss);
      if (!hasVolume(metadata.name) || metadata.labels?.[taskLabel] !== undefined) continue;
      const volume = volumeOf(metadata.name);
      const files = replication.filesOf(volume?.metadata.name ?? '');
      const isWhole = files.length > 0 && !files.some(({ isGone }) => isGone);
      if (isWhole && volume?.spec.persistentVolumeReclaimPolicy === 'Retain') yield* recreate(metadata.name, volume);
      expected.set(metadata.name, null);
      insist(client, post(podsPath, readerOf(metadata.name)));
    }
    const backups = restores();
    const group = backups.length > 1 ? backups.slice(0, client.random.between(2, 3)) : [];
    const groupStatus = group.length > 0 ? yield* restoreTogether(group) : 0;
    for (const [at, { claim, request, blocks }] of backups.entries()) {
      const status = at < group.length ? groupStatus : yield* answered(request);
      if (view.get(storage.claims, namespace, claim) === null) {
        world.report(oracle, `a restore was refused with status ${status}`);
        continue;
      }
      expected.set(claim, blocks);
      insist(client, post(podsPath, readerOf(claim)));
    }

    for (const [claim, backup] of expected) {
      const reader = (): Pod | null => view.get<Pod>(resources.pods, namespace, `read-${claim}`);
      const isMounted = (pod: Pod | null): boolean => pod !== null && isWell(pod);
      yield* until(() => (isMounted(reader()) || lossOf(claim) ? undefined : `claim ${claim} can't be mounted`));
      const name = volumeOf(claim)?.metadata.name ?? '';
      const loss = lossOf(claim);
      if (loss !== null) {
        world.excuse(loss);
        continue;
      }
      yield* repair(name);
      const found = yield* blocksOn(world, reader, name);
      const wanted = backup ?? equipment.volumeTasks?.written.get(name) ?? replication.synced(name);
      if (found.slice(0, -1).some(isDamage)) world.excuse('damage-was-read');
      const held = contentsText(found.map((value, block) => (isDamage(value) ? (wanted[block] ?? 0) : value)));
      if (held !== contentsText(wanted))
        world.report(oracle, `claim ${claim} holds the blocks ${held}; expected ${contentsText(wanted)}`);
      client.mark(backup === null ? 'volume-read-back' : 'backup-read-back');
    }
    for (const claim of expected.keys()) insist(client, remove(`${podsPath}/read-${claim}`));
    for (const claim of expected.keys()) yield* rebuild(claim);
  }

  const remaining = steps();
  let missing: string | undefined = 'the faults have not ended';
  function next(): void {
    missing = remaining.next().value;
    if (missing !== undefined) client.later(1_000, next);
  }
  client.later(plan.healMs + 5_000 - world.heap.nowMs(), next);
  world.awaited.toSettle.push(() => (missing === undefined ? null : { oracle, what: missing }));
  return () => missing === undefined;
}

export function* until(missing: () => string | undefined): Generator<string> {
  for (let what = missing(); what !== undefined; what = missing()) yield what;
}

/** Reads a volume as the pod does. */
export function* blocksOn(
  world: World,
  pod: () => Pod | null | undefined,
  volume: string,
): Generator<string, readonly number[]> {
  let found = null as readonly number[] | null;
  while (found === null) {
    const home = world.machines.find(({ name }) => name === pod()?.spec.nodeName);
    if (home && world.replication.filesOf(volume).length === 0) return readLocal(home.storage, volume) ?? [];
    home?.engine.read(volume, (blocks) => (found ??= blocks));
    yield `volume ${volume} can't be read`;
  }
  return found;
}

export const readerOf = (claimName: string): object => ({
  metadata: { name: `read-${claimName}` },
  spec: {
    terminationGracePeriodSeconds: 1,
    volumes: [{ name: 'data', persistentVolumeClaim: { claimName } }],
    containers: [{ name: 'read', image: 'shoal/keeper:1', volumeMounts: [{ name: 'data', mountPath: '/data' }] }],
  },
});
