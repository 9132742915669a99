// What a scenario run reports. This is also its JSON output. Times are seconds since the run began.

import type { Recording } from '../../page/data.ts';
import type { AssertionKind } from '../../world/antithesis/messages.ts';
import type { PassedPoint } from '../file/aim.ts';
import type { ChaosKind } from '../file/chaos-kinds.ts';
import type { CheckName } from '../file/checks.ts';
import type { FaultResult } from '../file/faults.ts';
import type { OutputLine } from '../file/lines.ts';
import type { WrittenFault } from '../file/schema.ts';
import type { Interval, Sample } from '../../../sdk/rehearsal.ts';
import type { NotChecked } from '../file/surroundings/caveats.ts';
import type { Cause } from './cause.ts';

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
  /** Only if the scenario has traffic. */
  readonly traffic?: TrafficResult;
  readonly faults: readonly FaultResult[];
  readonly expectations: readonly ExpectationResult[];
  /** Those of programs, and each `sometimesPrints`. Absent if there are none. A violated one is also a failed expectation. */
  readonly assertions?: readonly AssertionResult[];
  /** The built-in checks that apply to the run's programs. Each violation is also a failed expectation. */
  readonly checks?: readonly CheckResult[];
  /** What went wrong by the manifests' own standards. They don't affect `passed`. */
  readonly symptoms: readonly Symptom[];
  /** The longest that any application was given to replace a pod, before it counted as stuck. */
  readonly repairSeconds: number;
  readonly controllers: readonly ControllerResult[];
  /** Only with stand-ins. */
  readonly assumptions?: readonly string[];
  readonly notChecked?: readonly NotChecked[];
  readonly warnings: readonly string[];
  /** The warnings that say that a fault found no pod, if there are any. */
  readonly misses?: readonly string[];
  /** The warnings that are about an application's missing replicas, if there are any. */
  readonly unready?: readonly Unready[];
  /** The run was to last until the cluster had settled, but reached its time limit first. */
  readonly isUnsettled?: true;
  /** What the run didn't model, such as the containers that ran no program. */
  readonly notes?: readonly string[];
  /** Only if a program ran. */
  readonly output?: PodOutput;
  /** The steps of programs at which a fault can aim, the rarest first. Absent if there are none. */
  readonly crashPoints?: readonly PassedPoint[];
  /** Only with a workload: whether any pod was another's client, so that a fault could aim at its replies. */
  readonly hasReplies?: boolean;
  /** Whether a second run was the same. Only a failing run with programs gets one. */
  readonly repeats?: boolean;
  /** What the faults did to simulated programs. */
  readonly effects?: readonly FaultEffect[];
  /** Only if changes to files were lost before a failure that repeats. */
  readonly diagnosis?: Diagnosis;
  /** How often a JavaScript program died of one, if ever. */
  readonly uncaughtExceptions?: number;
  /** Only with the option `record`. It is for `scenarioPage`, and its shape may change. */
  readonly recording?: Recording;
  /** The last lines that controllers logged. Those from start-up have negative times. */
  readonly log: readonly { readonly at: number; readonly message: string }[];
  /** The node of each pod at the end, by `namespace/name`. */
  readonly placements: Readonly<Record<string, string>>;
  /** Those of them that `spare` names, or whose node it names. */
  readonly spared?: readonly string[];
  /** Those of the warnings that say what programs did, such as writing a malformed assertion. */
  readonly programWarnings?: readonly string[];
  /** Only if the seed has set breakpoints. */
  readonly holds?: HoldsResult;
  /** Only with `chaos`. */
  readonly chaos?: ChaosResult;
  /** Only of a test template. */
  readonly services?: readonly TemplateService[];
  /** Only with `exitCodeFrom`. */
  readonly suite?: SuiteResult;
  /** Only on real hosts. */
  readonly real?: RealRunFacts;
  /** Equal hashes mean that two runs were the same, event for event. Empty on real hosts. */
  readonly trace: string;
}

export type { FaultResult, Interval, OutputLine, Sample };

export interface HoldsResult {
  /** How often the seed held a thread. The `hold` faults don't count. */
  readonly count: number;
  /** The last few before the first failure. */
  readonly last: readonly HoldResult[];
}

export interface HoldResult {
  readonly at: number;
  readonly pod: string;
  /** Such as `thread 7 stood for 12 ms at deposit+0x7 in /app/bank`. */
  readonly text: string;
}

export interface ChaosResult {
  /** With these in place of `chaos`, and this duration, a scenario runs the same. */
  readonly faults: readonly WrittenFault[];
  readonly seconds: number;
  readonly kinds: Partial<Record<ChaosKind, FaultCount>>;
  /** A hash for each kind of event that the programs showed. */
  readonly events: readonly number[];
}

export interface FaultCount {
  readonly faults: number;
  /** Those that struck when the programs were at their regular work. */
  readonly whileWorking: number;
}

export interface FaultEffect {
  /** An index into `faults`. */
  readonly fault: number;
  readonly at: number;
  readonly text: string;
  /** It is about a lost change to a file. */
  readonly isLoss?: true;
}

/** The outcome of running the seed again with lost changes kept. */
export interface Diagnosis {
  /** Whether the run then passed. If so, `at` and `pod` say where the change that matters was lost. */
  readonly isCause: boolean;
  readonly text: string;
  readonly at?: number;
  readonly pod?: string;
}

export interface SuiteResult {
  /** It is also the name of its container. */
  readonly service: string;
  /** How long its first run took. */
  readonly seconds: number;
  /** Only if it failed although no fault had begun. */
  readonly fails?: 'without faults' | 'the second time';
}

export interface Unready {
  readonly application: string;
  readonly warning: string;
}

export interface RealRunFacts {
  /** Why the run counts neither as passed nor as failed, such as a computer that was too busy. Usually empty. */
  readonly doubts: readonly string[];
  /** The cluster's Events, with the source `EVENT`, the steps, with `STEP`, and the hosts' stops and boots, with `HOST`. */
  readonly events: readonly { readonly at: number; readonly source: string; readonly text: string }[];
}

export interface PodOutput {
  /** Those that ran a program, as `namespace/name`. */
  readonly pods: readonly string[];
  /** If there are too many: those around the first forbidden line, or else the last. */
  readonly lines: readonly OutputLine[];
  readonly linesLeftOut: number;
  /** When each of the faults began, as exactly as the lines' times. */
  readonly faultsAt?: readonly number[];
}

export interface ExpectationResult {
  readonly expected: string;
  readonly actual: string;
  readonly passed: boolean;
  /** When the line that decided it was printed. */
  readonly at?: number;
  /** For a workload: the last time at which all was still well with the value. */
  readonly since?: number;
  /** The first words of a forbidden line. They tell apart the bugs that one check reports. */
  readonly wording?: string;
  /** Only if it failed. */
  readonly story?: readonly StoryLine[];
  /** If it is the violation of a built-in check. */
  readonly check?: CheckName;
}

export interface CheckResult {
  readonly name: CheckName;
  readonly outcome: 'held' | 'violated' | 'not judged' | 'waived';
}

export interface AssertionResult {
  readonly kind: AssertionKind | 'sometimesPrints';
  readonly name: string;
  /** In the source, such as `main.go:12`. */
  readonly place?: string;
  /** Both are absent if the run never reached it. Reaching an `unreachable` counts as false. */
  readonly firstTrue?: AssertionHit;
  readonly firstFalse?: AssertionHit;
}

export interface AssertionHit {
  readonly at: number;
  readonly pod: string;
  readonly details?: string;
}

export type SymptomKind =
  | 'outage'
  | 'budget'
  | 'cascade'
  | 'memory'
  | 'replicas'
  | 'pending'
  | 'rollout'
  | 'drain'
  | 'spread'
  | 'affinity'
  | 'autoscaler'
  | 'overshoot'
  | 'dropped'
  | 'swings'
  | 'growth'
  | 'traffic'
  | 'endpoints'
  | 'reference'
  | 'network'
  | 'dependency'
  | 'refused'
  | 'job'
  | 'reset'
  | 'data'
  | 'churn'
  | 'exception';

export interface Symptom {
  /** The return of any node can leave this behind, whatever the manifests say. */
  readonly minor?: true;
  /** It was there before the first step or fault. */
  readonly isFromSetUp?: true;
  readonly kind: SymptomKind;
  /**
   * What shows the symptom: an application, another object or a client. A run reports one symptom per kind and subject,
   * plus one for each request path that never works.
   */
  readonly subject: string;
  /** Such as `default/Deployment/web`, and the field at fault if that is known. */
  readonly object?: string;
  readonly field?: readonly (string | number)[];
  /** Absent if nothing in the cluster records a cause. */
  readonly cause?: Cause;
  /** For an outage: how many replicas must be ready. */
  readonly neededReplicas?: number;
  /** For an outage: some replicas stay ready, and only the workload's image suggests that they are too few. */
  readonly isGuess?: true;
  readonly message: string;
  readonly at: number;
  readonly story: readonly StoryLine[];
}

/** One link in a chain of causes. What happened during the set-up has a negative time. */
export interface StoryLine {
  readonly at: number;
  readonly text: string;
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

export interface TrafficResult {
  readonly clients: readonly ClientResult[];
  /** The applications that got requests or were restarted. */
  readonly applications: readonly LoadResult[];
}

export interface ClientResult {
  readonly name: string;
  readonly requests: number;
  /** The share of requests that succeeded, at whichever attempt. */
  readonly success: number;
  /** Latencies of those requests, from their first attempt. Null if there were none. */
  readonly p50Ms: number | null;
  readonly p90Ms: number | null;
  readonly p99Ms: number | null;
  readonly attemptsPerRequest: number;
  /** The share of the attempts that pods took on whose answer came too late or was an error. */
  readonly wasted: number;
  /** The end of the last fault, or its start if it is permanent. Without faults, that of the client's highest rate. */
  readonly triggerEndedAt: number;
  /** From then until requests succeed as usual. Null if they don't by the end. */
  readonly recoverySeconds: number | null;
  /** Why they don't. */
  readonly staysDown: Outage | null;
  /** Per second, over the time up to `at`. */
  readonly timeline: readonly Readonly<Record<'at' | 'requests' | 'attempts' | 'succeeded', number>>[];
}

export interface Outage {
  /** The feedback that sustains it, if any. */
  readonly loop: 'retries' | 'restarts' | 'readiness' | null;
  readonly message: string;
}

export interface LoadResult extends Pick<ApplicationResult, 'namespace' | 'kind' | 'name'> {
  /** When its containers were restarted. */
  readonly restarts: readonly number[];
  /** Attempts a second that arrived and that its pods could serve, and the requests that they held. */
  readonly timeline: readonly Readonly<Record<'at' | 'arrivals' | 'capacity' | 'held', number>>[];
}

/** When the first forbidden line was printed. */
export function firstFailureAt(expectations: readonly ExpectationResult[]): number | undefined {
  const times = expectations.flatMap(({ passed, at }) => (passed || at === undefined ? [] : at));
  return times.length === 0 ? undefined : Math.min(...times);
}

export const toSeconds = (ms: number): number => Math.round(ms) / 1000;

export const toExactSeconds = (ms: number): number => Math.round(ms * 1e3) / 1e6;

export function faultTitle({ action, target, nodes, how, aimed }: FaultResult, namesAim = true): string {
  const which = target === `node ${nodes.join()}` ? '' : ` (${nodes.join(', ')})`;
  return `${action} ${target}${which}${how === undefined || (aimed && !namesAim) ? '' : `, ${how}`}`;
}

/** `web` in the default namespace, otherwise `shop/web`. */
export const displayName = ({ namespace, name }: { readonly namespace?: string; readonly name: string }): string =>
  namespace === 'default' ? name : `${namespace}/${name}`;

/** Never rounds a failure away. */
export function percent(share: number): string {
  const digits = [1, 2, 3].find((each) => Number((share * 100).toFixed(each)) < 100) ?? (share < 1 ? 4 : 0);
  return `${Number((share * 100).toFixed(digits))}%`;
}

/** A service that was running when set-up was complete. */
export interface TemplateService {
  /** As a fault names it. */
  readonly target: string;
  readonly node: string;
  /** It has test commands, so it must not be killed. */
  readonly isTester: boolean;
  /** By the scenario's `spare`. */
  readonly isSpared: boolean;
  /** It uses the network of another service. */
  readonly isNetworkGuest?: boolean;
}
