// Backups, restores and moves: a snapshot is of one instant, no pod runs on a volume that is half filled, and a claim
// gets its new volume only with all of the data (docs/operating/backup.md).

import { resources } from '../../../../cluster/objects/objects.ts';
import { storage } from '../../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolumeClaim } from '../../../../cluster/objects/kinds/storage.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import { pointRecords, pointTag } from '../../../../cluster/objects/records/backups/restore-points.ts';
import type { PointRecord } from '../../../../cluster/objects/records/backups/restore-points.ts';
import { taskLabel, volumeTasks } from '../../../../cluster/objects/records/backups/volume-task.ts';
import type {
  BackupTask,
  ClaimReference,
  RestoreTask,
  SwapTask,
  Task,
} from '../../../../cluster/objects/records/backups/volume-task.ts';
import type { ContainerFact } from '../../../../cluster/ports.ts';
import type { CaptureCall } from '../../../../cluster/ports/volume-tasks.ts';
import { contentsText, dataBlocks } from '../../ports/replicated/store.ts';
import { readLocal } from '../../ports/volume-tasks.ts';
import type { Work } from '../../ports/volume-tasks.ts';
import { isHelperPod, nameOf } from '../facts/objects.ts';
import type { View } from '../facts/view.ts';
import { firstFinding } from './audit.ts';
import type { Audit, AuditContext } from './audit.ts';

const oracle = 'data-moves-whole';
/** The source of a mount of a local or a replicated volume. Both kinds have their PersistentVolume's name in it. */
const volumeInPath = /^\/(?:volumes|host\/replicated)\/([^/]+)/;

export function auditVolumeTasks({ report, excuse, nodes, equipment, replication, plan, nowMs }: AuditContext): Audit {
  if (equipment.volumeTasks === undefined) return {};
  const { repository, written, writeLocal, isPaused } = equipment.volumeTasks;
  const contentsOf = (volume: string): string => contentsText(written.get(volume) ?? replication.synced(volume));
  /** By task uid: the volumes that a backup's claim has had, and whether it held data when the backup was asked for. */
  const backups = new Map<string, { readonly volumes: Set<string>; readonly hadData: boolean }>();
  /** By task uid: the snapshot that a restore was asked to bring back. */
  const asked = new Map<string, string | undefined>();
  const volumeOf = (view: View, { namespace, name }: ClaimReference): string =>
    view.get<PersistentVolumeClaim>(storage.claims, namespace, name)?.spec.volumeName ?? '';
  let localWrites = 0;
  /** By pod uid, the volume that it mounts. Helper pods don't touch theirs, and are left out. */
  const mounted = new Map<string, string>();
  /** By volume, how many containers have started on it. */
  const starts = new Map<string, number>();
  /** The volumes that a restore or a move has filled, and whether each holds all that it should by now. */
  const filled = new Map<string, () => boolean>();
  /** Why a snapshot would not restore to one instant. */
  const flaws = new Map<string, string>();
  /** By volume: how many pre hooks still await their post hook. */
  const holds = new Map<string, number>();
  /** The snapshots that were taken while none did. */
  const unhooked = new Set<string>();
  /** The tags of the restore points whose deployments may have gone on. */
  const pastPoints = new Set<string>();
  const halfFilled = new Set<string>();

  const writersOf = (volume: string): ContainerFact[] =>
    nodes()
      .flatMap(({ host }) => host.inspect().containers)
      .filter(({ pod, state }) => state === 'running' && mounted.get(pod.uid) === volume);

  /** Returns a function that tells whether only the `paused` containers have run on the volume since. */
  function watchWriters(volume: string, paused: readonly string[]): () => boolean {
    const wasQuiet = writersOf(volume).every(({ id }) => paused.includes(id));
    const before = starts.get(volume);
    return () => wasQuiet && starts.get(volume) === before;
  }

  function capture({ node, snapshot }: Work, { source, tags = [], isStaged }: CaptureCall): () => void {
    if (tags.some((tag) => pastPoints.has(tag)))
      flaws.set(snapshot, 'it was taken after the time of its restore point');
    if (source.kind === 'replicated' && replication.isBehind(node, source.handle))
      flaws.set(snapshot, `the copy on ${node} lacked synced writes`);
    if (isStaged === true) return watchPause(snapshot, source.handle);
    if (source.kind === 'replicated') return () => {};
    const isQuiet = watchWriters(source.handle, source.containers);
    return () => void (isQuiet() || flaws.set(snapshot, 'a container wrote to it meanwhile'));
  }

  /** A joint snapshot needs the volume's writers paused from the start of its capture until the end. */
  function watchPause(snapshot: string, volume: string): () => void {
    const before = starts.get(volume);
    function check(): void {
      const isStill = nodes().every(({ name, host }) =>
        host
          .inspect()
          .containers.every(
            ({ id, pod, state }) => state !== 'running' || mounted.get(pod.uid) !== volume || isPaused(name, id),
          ),
      );
      if (!isStill || starts.get(volume) !== before) flaws.set(snapshot, 'a container ran during its joint snapshot');
    }
    check();
    return check;
  }

  equipment.volumeTasks.witness = (work) => {
    const { call, target, node } = work;
    if (call.call === 'capture' && !holds.get(call.source.handle)) unhooked.add(work.snapshot);
    if (call.call === 'capture') return capture(work, call);
    if (target === null) return () => {};
    const [writer] = writersOf(target);
    if (writer !== undefined) report(oracle, `${node} overwrites volume ${target} while ${writer.pod.name} runs on it`);
    const isCurrent = call.call === 'copy' ? watchWriters(call.handle, []) : () => true;
    filled.delete(target);
    halfFilled.add(target);
    if (call.call === 'precopy') return () => {};
    return () => {
      halfFilled.delete(target);
      filled.set(target, isCurrent);
    };
  };

  function judgeSwap(view: View, { action, claim, source }: SwapTask): void {
    const volume = volumeOf(view, claim);
    if (filled.get(volume)?.() !== true || (action === 'move' && contentsOf(volume) !== contentsOf(source)))
      report(oracle, `a ${action} gave claim ${claim.name} volume ${volume}, which lacks some of its data`);
  }

  function judgeRestore(view: View, { metadata, claim }: RestoreTask): void {
    const found = contentsOf(volumeOf(view, claim));
    const wanted = contentsText(repository.get(asked.get(metadata.uid) ?? '')?.blocks ?? []);
    if (found !== wanted)
      report(oracle, `claim ${claim.name} was restored with the blocks ${found}; expected ${wanted}`);
  }

  function flawOfBackup({ metadata, saved, hasHooks }: BackupTask): string | undefined {
    const { volumes, hadData } = backups.get(metadata.uid) ?? {};
    if (!saved?.snapshot) return hadData ? 'it has no snapshot of the data' : undefined;
    const stored = repository.get(saved.snapshot.id);
    if (stored === undefined) return 'its snapshot is not in the repository';
    if (hasHooks && unhooked.has(saved.snapshot.id)) return 'its snapshot was not taken between its hooks';
    return volumes?.has(stored.volume) ? flaws.get(saved.snapshot.id) : `it is of another volume, ${stored.volume}`;
  }

  return {
    // The programs on local volumes. They sync each write, and cause no event.
    everySecond() {
      if (nowMs() >= plan.healMs) return;
      for (const node of nodes()) {
        for (const { id, pod, state } of node.host.inspect().containers) {
          const volume = mounted.get(pod.uid) ?? '';
          const blocks = state === 'running' && !isPaused(node.name, id) ? readLocal(node.storage, volume) : null;
          if (blocks === null) continue;
          localWrites += 1;
          const next = Object.assign([], blocks, { [1 + (localWrites % dataBlocks.length)]: 1e6 + localWrites });
          writeLocal(node.storage, volume, next);
        }
      }
    },
    runtimeCall(_, call) {
      if (call.call !== 'create-container' || isHelperPod(call.container.pod.name)) return;
      const volume = call.container.mounts?.flatMap(({ source }) => volumeInPath.exec(source)?.[1] ?? [])[0];
      if (volume !== undefined) mounted.set(call.container.pod.uid, volume);
    },
    container(node, what, { pod }) {
      const volume = mounted.get(pod.uid);
      if (what !== 'started' || volume === undefined) return;
      starts.set(volume, (starts.get(volume) ?? 0) + 1);
      if (halfFilled.has(volume))
        report(oracle, `${node.name} started ${pod.name} on volume ${volume}, which is half filled`);
    },
    probed(node, { container, action }, result) {
      if (result !== null || action.type !== 'exec' || action.command[0] !== 'backup-hook') return;
      const { pod } = node.host.inspect().containers.find(({ id }) => id === container) ?? {};
      const volume = mounted.get(pod?.uid ?? '') ?? '';
      holds.set(volume, Math.max(0, (holds.get(volume) ?? 0) + (action.command[1] === 'pre' ? 1 : -1)));
    },
    committed({ of, view }) {
      for (const point of of<PointRecord>(pointRecords).flatMap(({ object }) => object.points))
        if (point.capturedAtMs !== undefined) pastPoints.add(pointTag(point.uid));
      for (const { object: task, before } of of<Task>(volumeTasks)) {
        const { uid } = task.metadata;
        if (task.action === 'restore' && before === null) asked.set(uid, task.snapshot?.id);
        if (task.action === 'backup') {
          const volume = volumeOf(view, task.claim);
          const begun = backups.get(uid) ?? { volumes: new Set(), hadData: contentsOf(volume) !== contentsText([]) };
          backups.set(uid, { ...begun, volumes: begun.volumes.add(volume) });
        }
        if (task.action === 'restore' && task.phase === 'failed' && task.message.includes('input/output error'))
          report(
            oracle,
            `the restore of ${task.claim.name} ended at an error of its download; expected another attempt`,
          );
        if (task.phase !== 'done' || before?.phase === 'done') continue;
        if (task.action === 'move' || task.action === 'replace') judgeSwap(view, task);
        if (task.action === 'restore') judgeRestore(view, task);
        if (task.action !== 'backup') continue;
        const flaw = flawOfBackup(task);
        if (flaw !== undefined) report(oracle, `the backup of ${task.claim.name} counts as done, although ${flaw}`);
      }
    },
    unsettled(view) {
      const pods = view.list<Pod>(resources.pods);
      /** A pod on a lost node keeps its namespace, and the claims in it, from being deleted. */
      function isHeldUp(namespace: string | undefined): boolean {
        const isHeld = pods.some(
          ({ metadata, spec }) =>
            metadata.namespace === namespace && nodes().some(({ name, lost }) => lost && name === spec.nodeName),
        );
        if (isHeld) excuse('pod-on-lost-node');
        return isHeld;
      }
      /** A quiesce stays for as long as its pods do, so that a node that returns runs their post hooks. */
      function awaitsLostNode(task: Task): boolean {
        if (task.action !== 'quiesce') return 'claim' in task && isHeldUp(task.claim.namespace);
        const isLost = nodes().some(({ name, lost }) => lost && name === task.node);
        const hasPod = task.hooks.some(({ pod }) => pods.some(({ metadata }) => metadata.uid === pod.uid));
        if (isLost && hasPod) excuse('pod-on-lost-node');
        return isLost && hasPod;
      }
      return (
        firstFinding(oracle, view.list<Task>(volumeTasks), (task) =>
          task.phase === 'done' || task.phase === 'failed' || awaitsLostNode(task)
            ? null
            : `a ${task.action} is still ${task.phase}: ${task.message}`,
        ) ??
        firstFinding(oracle, [...pods, ...view.list(storage.claims)], (object) =>
          object.metadata.labels?.[taskLabel] === undefined || isHeldUp(object.metadata.namespace)
            ? null
            : `${object.kind} ${nameOf(object)} has outlived its task`,
        )
      );
    },
  };
}
