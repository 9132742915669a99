// Notices the first violation while the run is still going on, for `untilViolation`.

import { lineMatcher } from '../file/lines.ts';
import type { Scenario } from '../file/load.ts';
import type { AnyCluster } from './any-cluster.ts';
import type { CheckRecord } from './checks/record.ts';
import type { OutputRecord } from './judging/output.ts';

export interface LiveExpectations {
  /** Resolves a moment after the first violation, which leaves the programs time to say more about it. */
  readonly violated: Promise<void>;
  isViolated(): boolean;
  /** Whether every line that `prints` asks for has come. */
  hasPrintedAll(): boolean;
}

const lingerMs = 1_000;

/** Call it before the applications start. `originMs` is infinite until the clock has started. */
export function watchExpectations(
  cluster: AnyCluster,
  { expect, untilViolation }: Scenario,
  { output, record, originMs }: { output: OutputRecord; record: CheckRecord; originMs(): number },
): LiveExpectations {
  const { promise: violated, resolve } = Promise.withResolvers<void>();
  const missingLines = new Set<object>();
  let isViolated = false;

  function noteViolation(): void {
    if (isViolated || !untilViolation) return;
    isViolated = true;
    cluster.loop.after(lingerMs, resolve);
  }

  for (const expectation of expect) {
    const { prints, neverPrints, pod, after } = expectation;
    const onLine = (pattern: typeof prints, work: () => void): void => {
      if (pattern === undefined) return;
      const matches = lineMatcher(pattern, pod);
      const stop = output.onLine((line) => {
        if ((after !== undefined && cluster.nowMs() < originMs() + after) || !matches(line)) return;
        stop();
        work();
      });
    };
    if (prints !== undefined) missingLines.add(expectation);
    onLine(prints, () => missingLines.delete(expectation));
    onLine(neverPrints, noteViolation);
  }
  cluster.pods.events.on('sdk', ({ message }) => {
    if (message.type === 'assertion' && message.outcome === 'false' && message.kind !== 'sometimes') noteViolation();
  });
  record.onViolation = noteViolation;
  return { violated, isViolated: () => isViolated, hasPrintedAll: () => missingLines.size === 0 };
}
