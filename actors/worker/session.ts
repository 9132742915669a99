// A worker's session with the member that serves it: heartbeats, and the updates that it puts together from frames.

import type { PeerId } from '../../cluster/ids.ts';
import { workerLimits } from '../../cluster/limits/workers.ts';
import type { FromWorker, Readiness, ToWorker, UpdateFrame } from '../../cluster/protocol/workers.ts';
import { encodeWorkerMessage } from '../../cluster/wire/workers.ts';
import { backoffMs } from '../core/backoff.ts';
import type { Core } from '../core/core.ts';
import { startRoot } from '../core/root.ts';
import type { RootActor } from '../core/root.ts';
import { heartbeatMachine, resendMs } from './heartbeat-machine.ts';
import type { HeartbeatDependencies } from './heartbeat-machine.ts';

export interface Session {
  readonly member: PeerId;
  readonly id: string;
  /** How many workers the member serves; null until it has said so. */
  crowd(): number | null;
  send(message: FromWorker): void;
  message(message: Exclude<ToWorker, { type: 'relayed' | 'move' }>): void;
  /** Sends a heartbeat now if the readiness has changed. */
  readinessChanged(): void;
  end(): void;
}

export interface SessionHooks extends Pick<HeartbeatDependencies, 'silent' | 'answered' | 'expired'> {
  readiness(): Readiness;
  /** Returns false if the update can't be applied, which ends the session. */
  update(frames: readonly UpdateFrame[]): boolean;
}

/** `failures`: how many sessions in a row ended before their first update. */
export function startSession(core: Core, member: PeerId, id: string, failures: number, hooks: SessionHooks): Session {
  const send = (message: FromWorker): void => core.ports.network.workers?.send(member, encodeWorkerMessage(message));
  let frames: UpdateFrame[] = [],
    received = 0,
    applied = 0;
  let crowd: number | null = null,
    told: Readiness | null = null;
  /** Whether the last routine heartbeat awaits its answer. */
  let isOutstanding = false;

  function readiness(): Readiness {
    const { ready, reason } = hooks.readiness();
    return { ready, reason: reason.slice(0, workerLimits.reasonLengthMax) };
  }

  const heartbeat: RootActor<typeof heartbeatMachine> = startRoot(heartbeatMachine, {
    id: 'link/heartbeat',
    clock: core.actorClock,
    input: {
      patienceMs() {
        const ownMs = backoffMs(applied === 0 ? failures + 1 : 1, workerLimits.patienceMs, workerLimits.patienceMsMax);
        return ownMs + (crowd ?? 0) * workerLimits.patienceMsPerWorker;
      },
      send: beat,
      startRoutine: rest,
      stopRoutine: () => core.disarm('heartbeat'),
      silent: hooks.silent,
      answered: hooks.answered,
      expired: hooks.expired,
    },
  });

  function beat(): void {
    told = readiness();
    send({ type: 'heartbeat', session: id, ...told });
  }

  function rest(): void {
    isOutstanding = false;
    core.arm('heartbeat', workerLimits.heartbeatMs, () => {
      isOutstanding = true;
      beat();
      core.arm('heartbeat', resendMs(heartbeat.snapshot().context), () => heartbeat.send({ type: 'late' }));
    });
  }

  function frame(incoming: UpdateFrame): void {
    const { sequence, index } = incoming;
    if (heartbeat.snapshot().context.waitedMs > 0) heartbeat.send({ type: 'progress' });
    if (sequence <= applied) return send({ type: 'ack', session: id, sequence, frames: Number.MAX_SAFE_INTEGER });
    if (sequence !== applied + 1 || index > received + workerLimits.windowFrames) return;
    frames[index] = incoming;
    while (frames[received] !== undefined) received += 1;
    const count = received;
    if (frames[received - 1]?.last === true) {
      const whole = frames;
      [frames, received, applied] = [[], 0, sequence];
      if (!hooks.update(whole)) return;
    }
    send({ type: 'ack', session: id, sequence, frames: count });
  }

  return {
    member,
    id,
    send,
    crowd: () => crowd,
    message(message) {
      if (message.session !== id) return;
      if (message.type === 'update') return frame(message);
      crowd = message.workers;
      if (message.ready !== told?.ready || message.reason !== told.reason) return;
      if (heartbeat.snapshot().value !== 'routine') heartbeat.send({ type: 'answered' });
      else if (isOutstanding) rest();
    },
    readinessChanged() {
      const { ready, reason } = readiness();
      if (told !== null && (ready !== told.ready || reason !== told.reason)) heartbeat.send({ type: 'changed' });
    },
    end() {
      heartbeat.stop();
      core.disarm('heartbeat');
    },
  };
}
