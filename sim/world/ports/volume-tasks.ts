// The volume tasks port of the simulator. It moves blocks between the simulated disks and one repository. Calls take
// their time, fail now and then while the faults last, and are shown to a witness.

import { assert } from '../../../cluster/assert.ts';
import type { ClaimReference, Repository, Snapshot } from '../../../cluster/objects/records/backups/volume-task.ts';
import { mainSession } from '../../../cluster/ports/volume-tasks.ts';
import type { PauseCall, TaskCall, TaskReply, VolumeTasksPort } from '../../../cluster/ports/volume-tasks.ts';
import { hexOf } from '../../../cluster/random.ts';
import type { Random } from '../../../cluster/random.ts';
import { recordOf } from '../../../cluster/state/volumes/replicated-volumes.ts';
import type { State } from '../../../cluster/state/state.ts';
import { fullTarget, startLastingSnapshot } from './lasting-snapshot.ts';
import type { LastingSnapshot } from './lasting-snapshot.ts';
import type { SimStorage } from './volumes.ts';
import type { Host, Process, Surroundings } from './surroundings.ts';

export interface SimVolumeTasks {
  open(process: Process): VolumeTasksPort;
  /** By snapshot id. It also has the snapshots that stay on a node, for the audits, but those are restored from there. */
  readonly repository: Map<string, Contents>;
  /** The scheduled backups that got as far as the state, oldest first. */
  readonly backups: ClusterBackup[];
  /** By handle: what programs and tasks last wrote to each local volume. */
  readonly written: Map<string, readonly number[]>;
  /** False if the volume's directory is missing. */
  writeLocal(storage: SimStorage, handle: string, blocks: readonly number[]): boolean;
  /** Whether a joint snapshot has paused the container. A program in it must then write nothing. */
  isPaused(node: string, container: string): boolean;
  /** Draws how long the full copy of a lasting snapshot takes. */
  copyMs: () => number;
  /** Draws how long any other call takes, except `pause` and `resume`. */
  callMs: (call: TaskCall) => number;
  /** Is told when a call begins. Returns the function to call if it succeeds. */
  witness: (work: Work) => () => void;
}

export interface ClusterBackup {
  readonly state: State;
  readonly repository: Repository;
  readonly claims: readonly (ClaimReference & { readonly snapshot: Snapshot | null })[];
}

export interface Contents {
  /** The handle of the volume that they were read from. */
  readonly volume: string;
  readonly blocks: readonly number[];
}

interface Pause {
  readonly machine: Host;
  readonly life: Host['life'];
  readonly containers: readonly string[];
}

export interface Work {
  readonly node: string;
  readonly call: TaskCall;
  /** The handle of the volume that the call writes to. */
  readonly target: string | null;
  /** The id of the session's snapshot. */
  readonly snapshot: string;
}

const callMsMax = 6_000;
/** Long enough for a pod to restart, or for a copy to be resynced. */
const copyMsMax = 30_000;
const failsOneIn = 5;
/** To signal a pod's processes, and see that they have stopped. */
const signalMsMax = 50;

/** The blocks of a local volume, which are one file in its directory. Null if the directory is missing. */
export const readLocal = ({ files }: SimStorage, handle: string): readonly number[] | null =>
  files.has(`/volumes/${handle}`) ? JSON.parse(files.get(`/volumes/${handle}/blocks`) ?? '[]') : null;

function keepCopy({ files }: SimStorage, handle: string, contents: Contents | null): void {
  files.set(`/volumes/${handle}`, '');
  files.set(`/volumes/${handle}/blocks`, JSON.stringify(contents?.blocks ?? []));
}

/** Without a pause, a local volume is not copied. */
const isReadLive = (call: TaskCall): boolean =>
  call.call === 'capture' && call.source.kind === 'local' && call.source.pauseMsMax === 0;

export function createSimVolumeTasks({ hasHealed, state }: Surroundings, random: Random): SimVolumeTasks {
  /** The pauses under way. One ends with its session, and so also with its peer. */
  const pauses = new Set<Pause>();

  /** Undefined if the call writes to a mount that has been fenced. */
  function targetOf(call: TaskCall): string | null | undefined {
    if (call.call === 'precopy' && call.path !== undefined) return targetOf({ ...call, call: 'copy', path: call.path });
    if (call.call !== 'restore' && call.call !== 'copy') return null;
    const target = call.call === 'copy' ? call : call.target;
    if (!('path' in target)) return target.handle;
    const [, , volume = '', attachment] = target.path.split('/');
    return recordOf(state(), volume)?.attachment?.id === attachment ? volume : undefined;
  }

  /** What the call reads. Null if that is missing, and undefined if it reads no volume or snapshot. */
  function sourceOf({ storage, engine }: Host, call: TaskCall): Contents | null | undefined {
    if (call.call === 'restore' && call.snapshot.copy !== undefined) {
      const { handle } = call.snapshot.copy;
      const blocks = readLocal(storage, handle);
      return blocks && { volume: handle, blocks };
    }
    if (call.call === 'restore') return tasks.repository.get(call.snapshot.id) ?? null;
    if (call.call !== 'capture' && call.call !== 'copy') return undefined;
    const { kind, handle } = call.call === 'copy' ? { kind: 'local', handle: call.handle } : call.source;
    const blocks = kind === 'local' ? readLocal(storage, handle) : engine.stores.get(handle)?.file.blocks;
    // Damage that a backup has read is ordinary data from then on.
    return blocks ? { volume: handle, blocks: blocks.map(Math.abs) } : null;
  }

  function write({ storage, engine }: Host, call: TaskCall, { blocks }: Contents, done: (ok: boolean) => void): void {
    if (call.call !== 'restore' && call.call !== 'copy') return done(true);
    const target = call.call === 'copy' ? call : call.target;
    if (!('path' in target)) return done(tasks.writeLocal(storage, target.handle, blocks));
    const fileSystem = engine.mountedAt(target.path);
    if (fileSystem === undefined) done(false);
    else fileSystem.fill(blocks, ({ ok }) => done(ok));
  }

  function openSession({ machine, later, deliver }: Process): VolumeTasksPort {
    const { name: node } = machine;
    let captured: Contents | null = null;
    let pending: string | null = null;
    let snapshot = '';
    let doneBytes = 0;
    let copying: LastingSnapshot | null = null;
    let pause: Pause | null = null;
    /** A staged capture may be dropped for another. */
    let isStaged = false;

    function reply(op: string, event: TaskReply): void {
      later(0, () => deliver({ type: 'host', port: 'volumeTasks', op, event }));
      pending = null;
    }

    function beginPause(op: string, { containers, pauseMsMax }: PauseCall): void {
      const begun = { machine, life: machine.life, containers };
      pause = begun;
      pauses.add(begun);
      if (containers.length > 0) later(pauseMsMax, () => pauses.delete(begun));
      later(random.between(1, signalMsMax), () => pending === op && reply(op, { ok: true }));
    }

    function endPause(op: string): void {
      const hasLasted = pause === null || pauses.delete(pause);
      pause = null;
      reply(op, hasLasted ? { ok: true } : { ok: false, message: 'the pause reached its limit' });
    }

    function finishSnapshot(op: string, call: TaskCall): void {
      const succeeded = tasks.witness({ node, call, target: null, snapshot });
      assert(copying !== null || isStaged, `${node} has no snapshot to finish`);
      isStaged = false;
      later(copying === null ? tasks.callMs(call) : tasks.copyMs(), () => {
        if (pending !== op) return;
        const loss = copying?.loss() ?? null;
        if (loss !== null) return reply(op, loss);
        if (!hasHealed() && random.chance(1, failsOneIn)) return reply(op, { ok: false, message: fullTarget });
        copying = null;
        succeeded();
        reply(op, { ok: true });
      });
    }

    return {
      call(op, call) {
        assert(pending === null, `${node} made two calls at once in one session`);
        pending = op;
        if (call.call === 'finish-snapshot') return finishSnapshot(op, call);
        if (call.call === 'pause') return beginPause(op, call);
        if (call.call === 'resume') return endPause(op);
        const isCopied = copying === null && !isStaged;
        assert(
          isCopied || (isStaged && call.call === 'capture'),
          `${node} goes on with a snapshot that is not fully copied`,
        );
        isStaged = call.call === 'capture' && call.isStaged === true;
        if (call.call === 'capture' && call.source.kind === 'replicated' && call.source.isLasting === true)
          copying = startLastingSnapshot(machine, call.source.handle);
        if (call.call !== 'upload') snapshot = hexOf(random.u32());
        const target = targetOf(call);
        const source = sourceOf(machine, call);
        const fail = (): void => reply(op, { ok: false, message: 'input/output error' });
        if (target === undefined || source === null) return fail();
        if (call.call === 'capture') captured = source ?? null;
        const succeeded = tasks.witness({ node, call, target, snapshot });
        later(tasks.callMs(call), () => {
          if (pending !== op) return;
          const fails = !hasHealed() && random.chance(1, failsOneIn);
          if (fails && call.call === 'upload' && random.chance(2, 3))
            return reply(op, { ok: false, message: 'the snapshot was lost', isInterrupted: true });
          if (fails || targetOf(call) === undefined) return fail();
          if (source === undefined) finish(true);
          else write(machine, call, source, (ok) => later(0, () => finish(ok)));
        });

        function finish(ok: boolean): void {
          if (pending !== op) return;
          if (!ok) return fail();
          if (call.call === 'upload' && captured !== null) tasks.repository.set(snapshot, captured);
          if (call.call === 'upload' && call.keepAs !== undefined) keepCopy(machine.storage, call.keepAs, captured);
          succeeded();
          const taken = { id: snapshot, bytes: 1, root: { uid: 0, gid: 0, mode: 0o755 } };
          reply(op, {
            ok: true,
            ...(isReadLive(call) && { isLive: true }),
            ...((copying !== null || isStaged) && { isCopying: true }),
            saved: { repositoryId: 'f00', snapshot: taken, consistency: 'point-in-time', pausedMs: 0 },
          });
        }
      },
      // The figures mean nothing, but their reports race with the task's other writes.
      progress() {
        doneBytes += 1;
        return pending === null ? null : { step: 'copying', doneBytes, totalBytes: doneBytes + 1, leftMs: null };
      },
      end() {
        copying = null;
        isStaged = false;
        if (pause !== null) pauses.delete(pause);
        pause = null;
        if (pending !== null) reply(pending, { ok: false, message: 'it was stopped' });
      },
    };
  }

  const tasks: SimVolumeTasks = {
    repository: new Map(),
    backups: [],
    written: new Map(),
    writeLocal({ files }, handle, blocks) {
      if (!files.has(`/volumes/${handle}`)) return false;
      files.set(`/volumes/${handle}/blocks`, JSON.stringify(blocks));
      tasks.written.set(handle, blocks);
      return true;
    },
    isPaused: (node, container) =>
      [...pauses].some(
        ({ machine, life, containers }) =>
          machine.name === node && machine.life === life && containers.includes(container),
      ),
    open: (process) => withSessions(() => openSession(process)),
    copyMs: () => random.between(50, hasHealed() ? callMsMax / 6 : copyMsMax),
    callMs(call) {
      const msMax = hasHealed() ? callMsMax / 6 : callMsMax;
      // Little is left to do after `stage`, so that a joint snapshot often fits its pause, even during the faults.
      return random.between(50, call.call === 'capture' && call.isStaged === true ? msMax / 4 : msMax);
    },
    witness: () => () => {},
  };
  return tasks;
}

/** Builds a multi-session port by opening one single-session port for each session. */
export function withSessions(open: () => VolumeTasksPort): VolumeTasksPort {
  const sessions: VolumeTasksPort[] = [];
  return {
    call(op, call, id = mainSession) {
      const session = (sessions[id] ??= open());
      session.call(op, call);
    },
    progress: (id) => sessions[id]?.progress?.(mainSession) ?? null,
    end: (id = mainSession) => sessions[id]?.end(),
  };
}
