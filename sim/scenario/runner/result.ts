// What a scenario run reports. This is also its JSON output. Times are simulated seconds since the run began.

import type { FaultAction } from '../faults.ts';
import type { Interval, Sample } from '../../../sdk/rehearsal.ts';

export interface ScenarioResult {
  readonly name: string;
  readonly seed: number;
  /** Whether every expectation held. */
  readonly passed: boolean;
  readonly durationSeconds: number;
  /** Time in which no write could commit, elections included. */
  readonly secondsWithoutQuorum: number;
  readonly quorumOutages: readonly Interval[];
  readonly applications: readonly ApplicationResult[];
  readonly faults: readonly FaultResult[];
  readonly expectations: readonly ExpectationResult[];
  readonly controllers: readonly ControllerResult[];
  readonly warnings: readonly string[];
  /** The last lines that controllers logged. Those from start-up have negative times. */
  readonly log: readonly { readonly at: number; readonly message: string }[];
  /** The node of each pod at the end, by `namespace/name`. */
  readonly placements: Readonly<Record<string, string>>;
  /** Equal hashes mean that two runs were the same, event for event. */
  readonly trace: string;
}

export type { Interval, Sample };

export interface FaultResult extends Interval {
  readonly action: FaultAction;
  readonly target: string;
  readonly nodes: readonly string[];
}

export interface ExpectationResult {
  readonly expected: string;
  readonly actual: string;
  readonly passed: boolean;
}

export interface ControllerResult {
  readonly name: string;
  /** Requests other than reads that reached the API. */
  readonly writes: number;
  /** Calls of `reconcile` that threw, or failures of its machines. */
  readonly errors: number;
  readonly lastError: string | null;
}

export interface ApplicationResult {
  readonly namespace: string;
  readonly kind: string;
  readonly name: string;
  /** Desired replicas at the end. */
  readonly replicas: number;
  readonly minReady: number;
  readonly downtimeSeconds: number;
  readonly replicaSecondsMissing: number;
  /** The longest time from a fault until the API showed the loss. Null if that never happened. */
  readonly detectSeconds: number | null;
  /** Likewise until the last replacement had a node. */
  readonly bindSeconds: number | null;
  /** Likewise until the lost replicas were ready again. */
  readonly readySeconds: number | null;
  /** False if replicas that it lost are still missing at the end. */
  readonly recovered: boolean;
  readonly podsMoved: number;
  /** How often it fell below what a PodDisruptionBudget asks for, whatever the cause. */
  readonly budgetViolations: number;
  readonly timeline: readonly Sample[];
}

export const toSeconds = (ms: number): number => Math.round(ms) / 1000;

/** `web` in the default namespace, otherwise `shop/web`. */
export const displayName = ({ namespace, name }: { readonly namespace?: string; readonly name: string }): string =>
  namespace === 'default' ? name : `${namespace}/${name}`;
