// Keeps a supervised actor for each of this node's volume tasks, and lets them work one at a time. Only the tasks of
// restore points and joint snapshots run concurrently with the others, each in a session of its own.

import { keyOf } from '../../../cluster/objects/objects.ts';
import {
  claimText,
  isConcurrent,
  isFinished,
  isOfClaim,
  isPause,
  volumeTasks,
} from '../../../cluster/objects/records/backups/volume-task.ts';
import type { Task } from '../../../cluster/objects/records/backups/volume-task.ts';
import { mainSession } from '../../../cluster/ports/volume-tasks.ts';
import { get, list } from '../../../cluster/state/query.ts';
import { mayPrecopyEarly } from '../../../cluster/state/backups/snapshot-order.ts';
import { claimOfTask } from '../../../cluster/state/backups/volume-tasks.ts';
import type { Unit } from '../../core/failures.ts';
import { startRoot } from '../../core/root.ts';
import type { PeerServices } from '../../core/services.ts';
import { attempt, supervise } from '../../core/supervisor.ts';
import type { Supervised } from '../../core/supervisor.ts';
import type { Agent, RoomMaker } from '../agent.ts';
import { jobOf } from './jobs.ts';
import { taskMachine } from './machine.ts';
import type { Turn } from './machine.ts';
import { pauseMachine } from './pause-machine.ts';
import { quiesceMachine } from './quiesce-machine.ts';

interface TaskActor {
  review(): void;
  stop(): void;
}

export function createVolumeTaskAgent(services: PeerServices, room: RoomMaker): Agent | null {
  const port = services.host?.ports.volumeTasks;
  if (port === undefined) return null;
  const node = services.self.name;
  /** By the task's uid. */
  const actors = new Map<string, Supervised<TaskActor>>();
  /** The `VolumeTasksPort` sessions in use, by task uid. */
  const sessions = new Map<string, number>();
  let started = false;

  const isTaken = (session: number): boolean => [...sessions.values()].includes(session);

  function sessionFor(task: Task): number {
    if (!isConcurrent(task)) return mainSession;
    let session = mainSession + 1;
    while (isTaken(session)) session += 1;
    return session;
  }

  function release(uid: string): void {
    const session = sessions.get(uid);
    if (sessions.delete(uid)) port?.end(session);
  }

  function startActor(own: PeerServices, task: Task): TaskActor {
    const { uid } = task.metadata;
    const key = keyOf(volumeTasks, task);
    const turn: Turn = {
      isFree: () => !isTaken(sessionFor(task)),
      take: () => void sessions.set(uid, sessionFor(task)),
      session: () => sessions.get(uid) ?? mainSession,
      release() {
        release(uid);
        wake();
      },
    };
    // Anyone who may see the node sees this id, so it doesn't name the claim.
    const id = `volume-tasks/${task.action}-${uid.slice(0, 8)}`;
    // A restarted actor must see whether its task has begun.
    const current = get<Task>(own.state(), key) ?? task;
    const { clock } = own;
    function start(): { send(event: { type: 'review' }): void; stop(): void } {
      if (isPause(current))
        return startRoot(pauseMachine, { id, clock, input: { services: own, key, task: current, turn } });
      if (current.action === 'quiesce')
        return startRoot(quiesceMachine, { id, clock, input: { services: own, key, task: current } });
      return startRoot(taskMachine, { id, clock, input: { services: own, key, uid, turn, room } });
    }
    const actor = start();
    return {
      review: () => actor.send({ type: 'review' }),
      stop() {
        actor.stop();
        release(uid);
      },
    };
  }

  function unitOf(task: Task): Unit {
    const name = 'agents/volume-tasks';
    if (!isOfClaim(task)) return { name, key: task.metadata.name };
    return { name, key: claimText(task.claim), object: () => claimOfTask(services.state(), task) };
  }

  /** A restore follows its claim, and names a node only once that has begun it. */
  function isLocal(task: Task): boolean {
    // A task that has begun its precopy before or while it waits keeps its session, and holds back its snapshot.
    if (isFinished(task) || (task.after !== undefined && task.attempts === 0 && !mayPrecopyEarly(task))) return false;
    if (task.node === node || task.action !== 'restore') return task.node === node;
    return attempt(services, unitOf(task), () => jobOf(services.state(), task, node) !== null) === true;
  }

  function review(): void {
    if (!started || services.isStale?.() === true) return;
    const tasks = list<Task>(services.state(), volumeTasks).filter(isLocal);
    for (const [uid, actor] of actors) {
      if (tasks.some(({ metadata }) => metadata.uid === uid)) continue;
      actors.delete(uid);
      actor.stop();
    }
    for (const task of tasks.filter(({ metadata }) => !actors.has(metadata.uid))) {
      const create = (own: PeerServices): TaskActor => startActor(own, task);
      actors.set(
        task.metadata.uid,
        supervise(services, unitOf(task), { create, restarted: (each) => each.review(), failed: wake }),
      );
    }
    wake();
  }

  function wake(): void {
    for (const actor of actors.values()) actor.call((each) => each.review());
  }

  return {
    start() {
      started = true;
      review();
    },
    caughtUp: review,
    changes: review,
    reset: review,
    stop() {
      started = false;
      for (const actor of actors.values()) actor.stop();
      actors.clear();
    },
  };
}
