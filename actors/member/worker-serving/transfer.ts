// Sends one update to a worker: a window of frames ahead of its acknowledgement, repeated until that comes.

import { workerLimits } from '../../../cluster/limits/workers.ts';
import type { UpdateFrame } from '../../../cluster/protocol/workers.ts';

export interface Transfer {
  /** Returns whether the worker now has the whole update. */
  acknowledged(frames: number): boolean;
  /** Returns false once the worker has made no progress for too long. */
  tick(): boolean;
}

export function startTransfer(source: Iterator<UpdateFrame, void>, send: (frame: UpdateFrame) => void): Transfer {
  let window: UpdateFrame[] = [],
    waitedMs = 0,
    resendAtMs: number = workerLimits.resendMs;

  function fill(): void {
    while (window.length < workerLimits.windowFrames) {
      const { value: frame } = source.next();
      if (frame === undefined) return;
      window.push(frame);
      send(frame);
    }
  }

  fill();
  return {
    acknowledged(frames) {
      if (frames <= (window[0]?.index ?? Infinity)) return false;
      window = window.filter(({ index }) => index >= frames);
      [waitedMs, resendAtMs] = [0, workerLimits.resendMs];
      fill();
      return window.length === 0;
    },
    tick() {
      waitedMs += workerLimits.tickMs;
      if (waitedMs > resendAtMs) {
        resendAtMs += Math.min(resendAtMs, workerLimits.resendMsMax);
        // The worker keeps frames that arrive early, and a slow link must not get the whole window twice.
        if (window[0] !== undefined) send(window[0]);
      }
      return waitedMs < workerLimits.stalledMs;
    },
  };
}
