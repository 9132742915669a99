// The Node condition in which a node sums up its paths to other nodes. Its message is written for people, in fixed
// phrases that peers read back. A node answers probes if the condition is True or False.

import { conditionOf } from '../conditions.ts';
import type { Condition, Node } from '../types.ts';

export const pathCondition = 'PodNetworkHealthy';

/** Worst first. Each phrase is followed by the names of nodes. */
const phrases = {
  /** Neither probes nor connections to the node's pods get an answer. */
  Unreachable: "can't reach the pods of",
  /** Connections succeed from the host, but not from its pod network. */
  NotForwarded: 'forwards no pod traffic to',
  /** Probes get no answer, and the node has no pod that could confirm it. */
  Unanswered: 'gets no answer over the pod network from',
  LargePacketsLost: 'loses packets over BYTES bytes to',
  /** The path works, except for the probes. */
  ProbesDropped: "can't probe",
} as const;

export type PathFault = keyof typeof phrases;
const pathFaults = Object.keys(phrases) as readonly PathFault[];

export interface BrokenPath {
  readonly node: string;
  readonly fault: PathFault;
  /** For `LargePacketsLost`, the largest packet that passes. Otherwise 0. */
  readonly bytes: number;
}

export interface PathReport {
  /** No other node's probes arrive. */
  readonly isolated: boolean;
  readonly paths: readonly BrokenPath[];
}

/** Whether no traffic at all passes. */
export const isCut = (fault: PathFault | null): boolean =>
  fault === 'Unreachable' || fault === 'NotForwarded' || fault === 'Unanswered';

const isolatedPhrase = 'is reached by no other node';

/** For example "can't reach the pods of a, b". The paths must have the same fault. */
export function describePaths(fault: PathFault, paths: readonly BrokenPath[]): string {
  const bytes = Math.min(...paths.map((path) => path.bytes));
  return `${phrases[fault].replace('BYTES', String(bytes))} ${paths.map(({ node }) => node).join(', ')}`;
}

export function conditionFor({ isolated, paths }: PathReport): Condition {
  const faults = pathFaults.filter((fault) => paths.some((path) => path.fault === fault));
  const clauses = faults.map((fault) =>
    describePaths(
      fault,
      paths.filter((path) => path.fault === fault),
    ),
  );
  const reason = isolated ? 'Isolated' : (faults[0] ?? 'ProbesPass');
  return {
    type: pathCondition,
    status: reason === 'ProbesPass' || reason === 'ProbesDropped' ? 'True' : 'False',
    reason,
    message: [...(isolated ? [isolatedPhrase] : []), ...clauses].join('; ') || 'has no broken path to report',
  };
}

/** The clauses that `conditionFor` has joined. Peers read each other's, so their form is a stored format. */
export const clausesOf = ({ message }: Condition): string[] => message?.split('; ') ?? [];

const patterns = pathFaults.map((fault) => ({
  fault,
  pattern: new RegExp(`^${phrases[fault].replace('BYTES', '(?<bytes>\\d{1,5})')} (?<names>.+)$`),
}));

/** What the node reports about its paths to the others. Null if the node doesn't answer probes. */
export function reportOf(node: Node): PathReport | null {
  const condition = conditionOf(node.status?.conditions, pathCondition);
  if (condition === null || condition.status === 'Unknown') return null;
  const clauses = condition.reason === 'ProbesPass' ? [] : clausesOf(condition);
  const paths = clauses.flatMap((clause) =>
    patterns.flatMap(({ fault, pattern }) => {
      const { bytes = '0', names } = pattern.exec(clause)?.groups ?? {};
      return names?.split(', ').map((name) => ({ node: name, fault, bytes: Number(bytes) })) ?? [];
    }),
  );
  return { isolated: condition.reason === 'Isolated', paths };
}
