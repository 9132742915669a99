// Where the peer itself relays Services' traffic, their clients must leave it file descriptors for its own work.

import type { EventEmitter } from 'node:events';
import { budgetLimits } from '../../../cluster/limits/budget.ts';
import { descriptorsMax } from '../../host/descriptors.ts';

let held = 0;
let hasWarned = false;

/** Counts `count` descriptors until the socket closes. False if they are too many. */
export function holdRelaySockets(socket: EventEmitter, count: number, log: (line: string) => void): boolean {
  if (held + count > descriptorsMax() * budgetLimits.relayDescriptorsShare) {
    if (!hasWarned)
      log(`refusing clients of Services, which hold ${held} file descriptors; raise the peer's limit on those`);
    hasWarned = true;
    return false;
  }
  held += count;
  socket.once('close', () => (held -= count));
  return true;
}
