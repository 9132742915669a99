// A worker's session with the member that serves it: heartbeats, and the updates that it puts together from frames.

import type { PeerId } from '../../cluster/ids.ts';
import { workerLimits } from '../../cluster/limits/workers.ts';
import type { FromWorker, Readiness, ToWorker, UpdateFrame } from '../../cluster/protocol/workers.ts';
import { encodeWorkerMessage } from '../../cluster/wire/workers.ts';
import type { Core } from '../core/core.ts';

export interface Session {
  readonly member: PeerId;
  readonly id: string;
  /** How many workers the member serves; null until it has said so. */
  crowd(): number | null;
  send(message: FromWorker): void;
  message(message: Exclude<ToWorker, { type: 'relayed' }>): void;
  /** Sends a heartbeat now if the readiness has changed. */
  readinessChanged(): void;
  end(): void;
}

export interface SessionHooks {
  readiness(): Readiness;
  /** Returns false if the update can't be applied, which ends the session. */
  update(frames: readonly UpdateFrame[]): boolean;
  silent(): void;
}

/** `failures`: how many sessions in a row ended before their first update. */
export function startSession(core: Core, member: PeerId, id: string, failures: number, hooks: SessionHooks): Session {
  const send = (message: FromWorker): void => core.ports.network.workers?.send(member, encodeWorkerMessage(message));
  let frames: UpdateFrame[] = [],
    received = 0,
    applied = 0;
  let crowd: number | null = null,
    told: Readiness | null = null;
  /** How long the member has left heartbeats unanswered, in the waits between them. Null if none is outstanding. */
  let waitedMs: number | null = null;

  function readiness(): Readiness {
    const { ready, reason } = hooks.readiness();
    return { ready, reason: reason.slice(0, workerLimits.reasonLengthMax) };
  }

  function beat(): void {
    const ownMs = Math.min(workerLimits.patienceMsMax, workerLimits.patienceMs * 2 ** (applied === 0 ? failures : 0));
    const patienceMs = ownMs + (crowd ?? 0) * workerLimits.patienceMsPerWorker;
    if (waitedMs !== null && waitedMs >= patienceMs) return hooks.silent();
    const pauseMs = Math.min(workerLimits.heartbeatMs, (patienceMs * workerLimits.resendMs) / workerLimits.patienceMs);
    told = readiness();
    waitedMs ??= 0;
    send({ type: 'heartbeat', session: id, ...told });
    core.arm('session', pauseMs, () => {
      waitedMs = (waitedMs ?? 0) + pauseMs;
      beat();
    });
  }

  function frame(incoming: UpdateFrame): void {
    const { sequence, index } = incoming;
    if (waitedMs !== null) waitedMs = 0;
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

  core.arm('session', 0, beat);
  return {
    member,
    id,
    send,
    crowd: () => crowd,
    message(message) {
      if (message.session !== id) return;
      if (message.type === 'update') return frame(message);
      crowd = message.workers;
      if (waitedMs === null || message.ready !== told?.ready || message.reason !== told.reason) return;
      waitedMs = null;
      core.arm('session', workerLimits.heartbeatMs, beat);
    },
    readinessChanged() {
      const { ready, reason } = readiness();
      if (told !== null && (ready !== told.ready || reason !== told.reason)) core.arm('session', 0, beat);
    },
    end() {
      core.disarm('session');
      core.ports.network.workers?.close(member);
    },
  };
}
