// Decides from probes and connection tests what is wrong with the path to one node.
//
// Failed probes alone never condemn a path: a firewall may drop only them, or the other peer may be restarting.
// They lead to a test with TCP connections to that node's pods, and that test decides.

import { pathLimits } from '../../../cluster/limits/paths.ts';
import type { PathFault } from '../../../cluster/objects/network/path-report.ts';
import type { ConnectOutcome, ProbeOutcome } from '../../../cluster/ports/paths.ts';

/** Kept only for a path that has recently failed a probe. The counts are of probes in a row. */
export interface Path {
  readonly fault: PathFault | null;
  /** Probes since the path was first found broken. */
  readonly age: number;
  readonly misses: number;
  readonly largeMisses: number;
  readonly passes: number;
  /** The largest packet that passed while large ones were lost. */
  readonly bytes: number;
  /** The next connection test is due at this many misses. */
  readonly testAtMisses: number;
}

const healthy: Path = {
  fault: null,
  age: 0,
  misses: 0,
  largeMisses: 0,
  passes: 0,
  bytes: 0,
  testAtMisses: pathLimits.missesToConfirm,
};

/** What is known about a path after one more probe. Null if the path is healthy. */
export function afterProbe(known: Path | undefined, outcome: ProbeOutcome): Path | null {
  const path = known ?? healthy,
    { fault } = path,
    age = fault === null ? 0 : path.age + 1;
  if (outcome.passed === 'none') return { ...path, age, misses: path.misses + 1, passes: 0 };
  if (outcome.passed === 'small') {
    const largeMisses = path.largeMisses + 1;
    return {
      ...healthy,
      age,
      largeMisses,
      bytes: Math.max(path.bytes, outcome.bytes),
      fault: largeMisses >= pathLimits.missesToConfirm ? 'LargePacketsLost' : fault,
    };
  }
  const passes = path.passes + 1;
  return fault === null || passes >= pathLimits.passesToRecover
    ? null
    : { ...healthy, fault, age, passes, bytes: path.bytes };
}

export const needsTest = ({ misses, testAtMisses }: Path): boolean => misses >= testAtMisses;

export interface Test {
  readonly outcome: ConnectOutcome;
  /** It included pods of the node, and not only its probe address. */
  readonly triedPods: boolean;
  /** The node's peer is still starting, so it may not answer probes yet. */
  readonly isStarting?: boolean;
}

export function afterTest(path: Path, test: Test): Path {
  // A probe has passed since the test began.
  if (!needsTest(path)) return path;
  const fault = faultAfterTest(path, test);
  const wait = fault !== null ? pathLimits.reconfirmRounds : test.isStarting ? pathLimits.missesToConfirm : 1;
  return { ...path, fault, testAtMisses: path.misses + wait };
}

function faultAfterTest({ fault, misses }: Path, { outcome, triedPods, isStarting }: Test): PathFault | null {
  const once = (needed: number, next: PathFault): PathFault | null =>
    fault !== null || (misses >= needed && !isStarting) ? next : null;
  if (outcome === 'pod') return once(pathLimits.missesToReportDropped, 'ProbesDropped');
  if (outcome === 'host') return 'NotForwarded';
  // The verdict outlasts the pods that confirmed it, which move away because of it.
  return triedPods || fault === 'Unreachable' ? 'Unreachable' : once(pathLimits.missesUnconfirmed, 'Unanswered');
}

/**
 * The nodes whose endpoints to skip, out of `nodeCount` that are probed. When most paths fail, the probes themselves
 * are in doubt, and only a node whose pods really don't answer is skipped.
 */
export function nodesToSkip(paths: ReadonlyMap<string, Path>, nodeCount: number): readonly string[] {
  const failing = [...paths].filter(([, { fault }]) => fault !== null && fault !== 'ProbesDropped');
  const mostFail = failing.length * 2 > nodeCount;
  return failing
    .filter(([, { fault }]) => !mostFail || fault === 'Unreachable')
    .map(([node]) => node)
    .sort();
}
