// Backups, restores and moves: a snapshot is of one instant, no pod runs on a volume that is half filled, and a claim
// gets its new volume only with all of the data (docs/operating/backup.md).

import { resources } from '../../../../cluster/objects/objects.ts';
import { storage } from '../../../../cluster/objects/storage.ts';
import type { PersistentVolumeClaim } from '../../../../cluster/objects/storage.ts';
import { taskLabel, volumeTasks } from '../../../../cluster/objects/volume-task.ts';
import type { SwapTask, Task } from '../../../../cluster/objects/volume-task.ts';
import type { ContainerFact } from '../../../../cluster/ports.ts';
import type { CaptureCall } from '../../../../cluster/ports/volume-tasks.ts';
import type { Work } from '../../ports/volume-tasks.ts';
import { nameOf } from '../facts/objects.ts';
import type { View } from '../facts/view.ts';
import { firstFinding } from './audit.ts';
import type { Audit, AuditContext } from './audit.ts';

const oracle = 'data-moves-whole';
/** The source of a mount of a local or a replicated volume. Both kinds have their PersistentVolume's name in it. */
const volumeInPath = /^\/(?:volumes|host\/replicated)\/([^/]+)/;

export function auditVolumeTasks({ report, nodes, equipment, isBehind }: AuditContext): Audit {
  if (equipment.volumeTasks === undefined) return {};
  /** By pod uid, the volume that it mounts. Helper pods don't touch theirs, and are left out. */
  const mounted = new Map<string, string>();
  /** By volume, how many containers have started on it. */
  const starts = new Map<string, number>();
  /** The volumes that a restore or a move has filled, and whether each holds all that it should by now. */
  const filled = new Map<string, () => boolean>();
  /** Why a snapshot would not restore to one instant. */
  const flaws = new Map<string, string>();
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

  function capture({ node, snapshot }: Work, { source }: CaptureCall): () => void {
    if (source.kind === 'replicated') {
      if (isBehind(node, source.handle)) flaws.set(snapshot, `the copy on ${node} lacked synced writes`);
      return () => {};
    }
    const isQuiet = watchWriters(source.handle, source.containers);
    return () => void (isQuiet() || flaws.set(snapshot, 'a container wrote to it meanwhile'));
  }

  equipment.volumeTasks.witness = (work) => {
    const { call, target, node } = work;
    if (call.call === 'capture') return capture(work, call);
    if (target === null) return () => {};
    const [writer] = writersOf(target);
    if (writer !== undefined) report(oracle, `${node} overwrites volume ${target} while ${writer.pod.name} runs on it`);
    const isCurrent = call.call === 'copy' ? watchWriters(call.handle, []) : () => true;
    filled.delete(target);
    halfFilled.add(target);
    return () => {
      halfFilled.delete(target);
      filled.set(target, isCurrent);
    };
  };

  function judgeSwap(view: View, { action, claim: { namespace, name } }: SwapTask): void {
    const volume = view.get<PersistentVolumeClaim>(storage.claims, namespace, name)?.spec.volumeName ?? '';
    if (filled.get(volume)?.() !== true)
      report(oracle, `a ${action} gave claim ${name} volume ${volume}, which lacks some of its data`);
  }

  return {
    runtimeCall(_, call) {
      if (call.call !== 'create-container' || /^shoal-(move|restore)-/.test(call.container.pod.name)) return;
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
    committed({ of, view }) {
      for (const { object: task, before } of of<Task>(volumeTasks)) {
        if (task.phase !== 'done' || before?.phase === 'done') continue;
        if (task.action === 'move' || task.action === 'replace') judgeSwap(view, task);
        if (task.action !== 'backup') continue;
        const flaw = flaws.get(task.saved?.snapshot?.id ?? '');
        if (flaw !== undefined) report(oracle, `the backup of ${task.claim.name} counts as done, although ${flaw}`);
      }
    },
    unsettled(view) {
      // A task may wait for ever for a volume on a machine that is lost.
      if (nodes().some(({ lost }) => lost)) return null;
      return (
        firstFinding(oracle, view.list<Task>(volumeTasks), ({ action, phase, message }) =>
          phase === 'done' || phase === 'failed' ? null : `a ${action} is still ${phase}: ${message}`,
        ) ??
        firstFinding(oracle, [...view.list(resources.pods), ...view.list(storage.claims)], (object) =>
          object.metadata.labels?.[taskLabel] === undefined
            ? null
            : `${object.kind} ${nameOf(object)} has outlived its task`,
        )
      );
    },
  };
}
