// The failures of Los Alamos National Laboratory's computers, 1995 to 2005.

import { uniform } from '../../../cluster/random.ts';
import type { Random } from '../../../cluster/random.ts';
import type { Outage, Span } from '../model/types.ts';
import type { TraceFormat } from '../../scenario/csv/read.ts';

export interface LanlFailure {
  /** Counted from 0. */
  readonly node: number;
  readonly systemNodes: number;
  readonly startMs: number;
  readonly downMs: number;
}

export function lanlFailures(system: number): TraceFormat<LanlFailure> {
  return {
    columns: ['System', 'nodes', 'nodenumz', 'Prob Started', 'Down Time'],
    read(row) {
      if (row.number('System') !== system) return `not system ${system}`;
      const node = row.number('nodenumz'),
        systemNodes = row.number('nodes'),
        downMs = row.number('Down Time') * 60_000;
      if (node >= systemNodes) return 'the node number exceeds the size of the system';
      if (downMs === 0) return 'no downtime';
      return { node, systemNodes, startMs: row.dateMs('Prob Started'), downMs };
    },
  };
}

export function extentOf(failures: readonly LanlFailure[]): { firstMs: number; spanMs: number; nodes: number } {
  const firstMs = failures.reduce((least, { startMs }) => Math.min(least, startMs), Infinity);
  return {
    firstMs,
    spanMs: failures.reduce((most, { startMs }) => Math.max(most, startMs - firstMs), 0),
    nodes: failures.reduce((most, { systemNodes }) => Math.max(most, systemNodes), 1),
  };
}

/**
 * Replays a random window. A cluster larger than the system is covered by several copies, each with its own. Where the
 * span reaches beyond the trace, the trace repeats.
 */
export function* replayLanl(
  failures: readonly LanlFailure[],
  names: readonly string[],
  durationMs: number,
  random: Random,
  span: Span = { fromMs: 0, untilMs: durationMs },
): Generator<Outage> {
  const { firstMs, spanMs, nodes } = extentOf(failures);
  for (let offset = 0; offset < names.length; offset += nodes) {
    const windowMs = firstMs + Math.floor(uniform(random) * (spanMs - durationMs));
    // Some nodes fail far more often than others. Rotating the numbers keeps that from favouring a policy.
    const shift = random.below(nodes);
    for (const failure of failures) {
      const node = names[offset + ((failure.node + shift) % nodes)];
      if (node === undefined) continue;
      const periodMs = spanMs + 1;
      const ownMs = failure.startMs - windowMs;
      const firstOwnMs = ownMs + periodMs * Math.ceil((span.fromMs - ownMs) / periodMs);
      for (let fromMs = firstOwnMs; fromMs < span.untilMs; fromMs += periodMs) {
        yield { node, fromMs, untilMs: fromMs + failure.downMs };
      }
    }
  }
}
