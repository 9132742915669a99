// What a rehearsal reports. This is also its JSON output.

export interface Interval {
  readonly from: number;
  readonly to: number;
}

/** Holds from `at` until the next sample. */
export interface Sample {
  readonly at: number;
  readonly ready: number;
  readonly desired: number;
}

export interface Rehearsal extends Findings {
  readonly platform?: Platform;
  /** The nodes whose majority the control plane needs. Empty if it runs elsewhere. */
  readonly voters?: readonly string[];
  /** The namespaces whose applications were judged. Absent: all. */
  readonly namespaces?: readonly string[];
  /** Where the judged applications' pods ran before any failure. Absent before release 0.12.0. */
  readonly placement?: readonly PlacedPod[];
  readonly assumptions: readonly string[];
  /** What to know before acting on the result, such as data that a restart would erase. */
  readonly cautions?: readonly string[];
  /** Changes that help, rehearsed together. */
  readonly fixes: readonly { readonly description: string; readonly command: string | null }[];
  /** The findings with all the fixes applied. Null if there are none. */
  readonly afterFixes: Findings | null;
}

export interface PlacedPod {
  readonly name: string;
  readonly node: string;
  /** The id of its application. */
  readonly application: string;
}

export type Platform = 'shoal' | 'kubernetes';

export interface Findings {
  /** No weakness was found, and nothing is unknown. */
  readonly survives: boolean;
  /** `unknown`: no weakness was found, but something could not be judged. */
  readonly result?: 'survives' | 'weak' | 'unknown';
  /** What could not be judged under any failure. Outcomes have their own. */
  readonly unknowns?: readonly string[];
  readonly applications: readonly RehearsedApplication[];
  readonly trials: readonly Trial[];
}

export interface RehearsedApplication {
  /** `default/Deployment/web`. */
  readonly id: string;
  readonly name: string;
  /** Before any failure. */
  readonly ready: number;
  readonly replicas: number;
  readonly startup: Startup;
  /** From a pod's deletion until it is gone. */
  readonly stopSeconds?: number;
  /** The ready replicas that it needs, if more than the default is known. */
  readonly needs?: { readonly replicas: number; readonly source: 'annotation' | 'budget' };
  readonly dependsOn?: readonly Dependency[];
  readonly autoscaler?: { readonly kind: string; readonly name: string; readonly min: number; readonly max: number };
}

/** `service` is `namespace/name`. */
export interface Dependency {
  readonly service: string;
  readonly source: 'declared' | 'inferred';
}

/** From being placed on a node until being ready. */
export interface Startup {
  readonly seconds: number;
  readonly source: 'measured' | 'assumed';
}

export interface Failure {
  /** `node-2 fails`. */
  readonly title: string;
  /** `change`: manifests are applied to a dump. The failures start from the cluster as that leaves it. */
  readonly kind: 'node' | 'zone' | 'pair' | 'drain' | 'change';
  readonly nodes: readonly string[];
}

export interface Trial {
  readonly failure: Failure;
  readonly durationSeconds: number;
  readonly quorumLost: boolean;
  readonly quorumOutages: readonly Interval[];
  /** By application id. Applications that stay up are left out. */
  readonly outcomes: Readonly<Record<string, Outcome>>;
}

/** What keeps an application from recovering by itself, or a drain from finishing. */
export type Obstacle =
  | 'quorum'
  | 'bare-pod'
  | 'claim'
  | 'room'
  | 'pinned'
  | 'identity'
  | 'budget'
  | 'other'
  | 'admission'
  | 'attachment'
  | 'dependency'
  | 'operator'
  | 'webhook';

export interface Outcome {
  /** Time with no ready replica, fewer than its annotation asks for, or a dependency down. Null: until someone acts. */
  readonly downSeconds: number | null;
  /** Time with fewer ready replicas than before. Null: until someone acts. */
  readonly degradedSeconds: number | null;
  /** Time below what a disruption budget asks for. Null: until someone acts. Absent: none. */
  readonly belowBudgetSeconds?: number | null;
  readonly losesData?: true;
  readonly blocksDrain?: true;
  /** Some pods that a change asks for never become ready. */
  readonly blocksRollout?: true;
  /** The real outcome may be worse than this one; `why` says what could not be judged. */
  readonly unknown?: true;
  readonly obstacle: Obstacle | null;
  readonly why: string;
  readonly timeline: readonly Sample[];
}

/** Higher is worse; from `weakFrom` on, the cluster doesn't count as surviving. */
export function severity(outcome: Outcome | undefined): number {
  if (outcome === undefined) return 0;
  return Math.max(knownSeverity(outcome), outcome.unknown ? weakFrom : 0);
}

function knownSeverity({
  downSeconds,
  degradedSeconds,
  belowBudgetSeconds,
  losesData,
  blocksDrain,
  blocksRollout,
  obstacle,
}: Outcome): number {
  if (losesData) return 7;
  if (downSeconds === null) return 6;
  if (downSeconds > 0 || belowBudgetSeconds === null) return 5;
  if (belowBudgetSeconds !== undefined || ['room', 'quorum', 'webhook', 'admission'].includes(obstacle ?? '')) return 4;
  if (blocksDrain || blocksRollout || obstacle === 'budget') return 3;
  return degradedSeconds === null ? 2 : 1;
}

export const weakFrom = 3;

/** False for an outcome that is merely unknown. */
export const isWeakness = (outcome: Outcome | undefined): boolean =>
  outcome !== undefined && knownSeverity(outcome) >= weakFrom;

export const isAlreadyDown = ({ ready, replicas, needs }: RehearsedApplication): boolean =>
  replicas > 0 && ready < (needs?.source === 'annotation' ? needs.replicas : 1);

export const hasWeakness = ({ quorumLost, outcomes }: Trial): boolean =>
  quorumLost || Object.values(outcomes).some(isWeakness);

export const isSurvived = ({ quorumLost, outcomes }: Trial): boolean =>
  !quorumLost && Object.values(outcomes).every((outcome) => severity(outcome) < weakFrom);

/** Whether every weakness that the failure shows is an interruption which ends by itself. */
export function recoversAlone({ quorumLost, outcomes }: Trial): boolean {
  const isPassing = ({ belowBudgetSeconds, ...outcome }: Outcome): boolean =>
    outcome.downSeconds !== null && belowBudgetSeconds !== null && severity({ ...outcome, downSeconds: 0 }) < weakFrom;
  return !quorumLost && Object.values(outcomes).every(isPassing);
}

export function verdict(outcome: Outcome | undefined): string {
  if (outcome === undefined) return 'stays up';
  if (outcome.unknown && !isWeakness(outcome)) return 'unknown';
  const { downSeconds, degradedSeconds, belowBudgetSeconds, losesData, blocksDrain, obstacle } = outcome;
  const forever = obstacle === 'operator' ? 'until its operator acts' : 'until someone acts';
  const lasting = (seconds: number | null): string =>
    seconds === null ? forever : `for about ${Math.max(1, Math.round(seconds))} s`;
  const down = `down ${lasting(downSeconds)}${downSeconds !== null && degradedSeconds === null ? ', then degraded' : ''}`;
  if (losesData) return downSeconds === 0 ? 'loses its data' : `loses its data; ${down}`;
  if (downSeconds !== 0) return down;
  if (belowBudgetSeconds !== undefined) return `below its budget ${lasting(belowBudgetSeconds)}`;
  if (outcome.blocksRollout) return 'never finishes its rollout';
  return blocksDrain || obstacle === 'budget' ? 'blocks the drain' : `degraded ${lasting(degradedSeconds)}`;
}

export interface Impact {
  readonly trial: Trial;
  readonly outcome: Outcome;
}

/** The trials that affect an application, worst first. */
export function impactsOn(id: string, trials: readonly Trial[]): Impact[] {
  const seconds = ({ downSeconds, belowBudgetSeconds, degradedSeconds }: Outcome): number =>
    Math.round(downSeconds || belowBudgetSeconds || degradedSeconds || 0);
  return trials
    .flatMap((trial) => {
      const outcome = trial.outcomes[id];
      return outcome === undefined ? [] : { trial, outcome };
    })
    .sort(
      (a, b) =>
        severity(b.outcome) - severity(a.outcome) ||
        knownSeverity(b.outcome) - knownSeverity(a.outcome) ||
        Number(b.trial.failure.kind === 'change') - Number(a.trial.failure.kind === 'change') ||
        seconds(b.outcome) - seconds(a.outcome),
    );
}
