// The adapter of the port `usageHistory`. Only the sample in progress is in memory, so a crash loses up to five minutes.

import { messageOf } from '../../cluster/error-message.ts';
import { usageHistoryLimits } from '../../cluster/limits/usage-history.ts';
import type { HostEvent } from '../../cluster/ports/host.ts';
import type { UsageHistoryPort, UsageReading } from '../../cluster/ports/usage-history.ts';
import { merged, periods } from '../../cluster/protocol/usage-history.ts';
import type { Point } from '../../cluster/protocol/usage-history.ts';
import { createRequestCounter } from './usage-history/requests.ts';
import type { Dial } from './usage-history/requests.ts';
import { openSampleFiles } from './usage-history/sample-files.ts';

export interface UsageHistoryOptions {
  readonly dir: string;
  readonly dial: Dial;
  deliver(event: HostEvent<'usageHistory'>): void;
  warn(line: string): void;
}

const { sampleMs, readsMax, seriesMax } = usageHistoryLimits;

export function createUsageHistory({ dir, dial, deliver, warn }: UsageHistoryOptions): UsageHistoryPort & {
  /** Stores the sample in progress. */
  close(): Promise<void>;
} {
  const files = openSampleFiles(dir);
  const countRequests = createRequestCounter(dial);
  /** By scope. All are of the same step. */
  const current = new Map<string, Point>();
  let currentStepMs = 0;
  let recording: Promise<void> | null = null;
  /** Reads and writes take turns, so that a read sees each sample exactly once. */
  let turn: Promise<unknown> = Promise.resolve();
  let reads = 0;
  let lastComplaint = '';

  function inTurn<T>(work: () => Promise<T>): Promise<T> {
    const result = turn.then(work);
    turn = result.catch(() => undefined);
    return result;
  }

  async function flush(): Promise<void> {
    const points = new Map(current);
    current.clear();
    try {
      await files.append(points);
    } catch (error) {
      const complaint = `can't store the samples for the dashboard's graphs: ${messageOf(error)}`;
      if (complaint !== lastComplaint) warn(complaint);
      lastComplaint = complaint;
    }
  }

  async function add({ atMs, observedMs, scopes }: UsageReading, requests: UsageReading['scopes']): Promise<void> {
    const stepMs = Math.floor(atMs / sampleMs) * sampleMs;
    if (stepMs !== currentStepMs) await flush();
    currentStepMs = stepMs;
    for (const scope of new Set([...scopes.keys(), ...requests.keys()])) {
      const parts = [
        ...[current.get(scope) ?? []].flat(),
        { atMs, observedMs, series: scopes.get(scope) ?? {} },
        { atMs, observedMs: 0, series: requests.get(scope) ?? {} },
      ];
      for (const point of merged(parts, sampleMs, 'one node'))
        current.set(scope, { ...point, series: Object.fromEntries(Object.entries(point.series).slice(0, seriesMax)) });
    }
  }

  return {
    record(reading) {
      // A disk that hangs must not pile readings up.
      recording ??= countRequests(reading)
        .then(({ scopes, fullBackends }) => {
          if (fullBackends.length > 0) deliver({ type: 'host', port: 'usageHistory', event: { fullBackends } });
          return inTurn(() => add(reading, scopes));
        })
        .finally(() => (recording = null));
    },
    read(op, scope, period, nowWallMs) {
      const { lengthMs, stepMs } = periods[period];
      async function gather(): Promise<string> {
        const stored = await files.read(scope, nowWallMs - lengthMs, nowWallMs, stepMs);
        return JSON.stringify(merged([...stored, ...[current.get(scope) ?? []].flat()], stepMs, 'one node'));
      }
      reads += 1;
      const answer = reads > readsMax ? Promise.resolve(null) : inTurn(gather).catch(() => null);
      void answer.then((event) => {
        reads -= 1;
        deliver({ type: 'host', port: 'usageHistory', op, event });
      });
    },
    close: () => inTurn(flush),
  };
}
