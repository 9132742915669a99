// A session's part of a move: it fills the new volume from the local one, mostly before the pods stop.

import { replaceScript, runKeepingAttributes } from './copy-scripts.ts';
import type { Meter } from './meter.ts';
import { startMirror } from './mirror.ts';
import type { Mirror } from './mirror.ts';
import { diskBytesOf, script } from './programs.ts';

export interface LocalMove {
  /** While the pods run. */
  precopy(from: string, to: string): Promise<void>;
  /** Once they have stopped. It copies everything if no precopy was possible. */
  complete(from: string, to: string): Promise<void>;
}

export function createLocalMove(meter: Meter, signal: AbortSignal): LocalMove {
  let begun: { readonly from: string; readonly to: string; readonly mirror: Mirror | null } | null = null;
  return {
    async precopy(from, to) {
      begun = { from, to, mirror: await startMirror({ from, to, verifies: true, meter }, signal) };
    },
    async complete(from, to) {
      const mirror = begun?.from === from && begun.to === to ? begun.mirror : null;
      begun = null;
      if (mirror === null) {
        meter.begin('copying', await diskBytesOf(from, signal));
        await runKeepingAttributes(script(replaceScript, from, to, 'auto'), signal);
      } else {
        await mirror.finish(signal);
        await mirror.seal(signal);
      }
    },
  };
}
