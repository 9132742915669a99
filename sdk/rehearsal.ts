// What a rehearsal reports. This is also its JSON output.

export interface Interval { readonly from: number; readonly to: number }

/** Holds from `at` until the next sample. */
export interface Sample { readonly at: number; readonly ready: number; readonly desired: number }

export interface Rehearsal extends Findings {
  readonly assumptions: readonly string[];
  /** Changes that help, rehearsed together. */
  readonly fixes: readonly { readonly description: string; readonly command: string | null }[];
  /** The findings with all the fixes applied. Null if there are none. */
  readonly afterFixes: Findings | null;
}

export interface Findings {
  /** No application goes down or runs out of room, no drain is blocked, and the quorum holds. */
  readonly survives: boolean;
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
}

/** From being placed on a node until being ready. */
export interface Startup { readonly seconds: number; readonly source: 'measured' | 'assumed' }

export interface Failure {
  /** `node-2 fails`. */
  readonly title: string;
  readonly kind: 'node' | 'zone' | 'pair' | 'drain';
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
export type Obstacle = 'quorum' | 'bare-pod' | 'claim' | 'room' | 'pinned' | 'identity' | 'budget' | 'other';

export interface Outcome {
  /** Time with no ready replica. Null: until someone acts. */
  readonly downSeconds: number | null;
  /** Time with fewer ready replicas than before. Null: until someone acts. */
  readonly degradedSeconds: number | null;
  readonly obstacle: Obstacle | null;
  readonly why: string;
  readonly timeline: readonly Sample[];
}

/** Higher is worse; from `weakFrom` on, the cluster doesn't count as surviving. */
export function severity(outcome: Outcome | undefined): number {
  if (outcome === undefined) return 0;
  const { downSeconds, degradedSeconds, obstacle } = outcome;
  if (downSeconds === null) return 6;
  if (downSeconds > 0) return 5;
  if (obstacle === 'room' || obstacle === 'quorum') return 4;
  if (obstacle === 'budget') return 3;
  return degradedSeconds === null ? 2 : 1;
}

export const weakFrom = 3;

export const isSurvived = ({ quorumLost, outcomes }: Trial): boolean =>
  !quorumLost && Object.values(outcomes).every((outcome) => severity(outcome) < weakFrom);

export function verdict(outcome: Outcome | undefined): string {
  if (outcome === undefined) return 'stays up';
  const { downSeconds, degradedSeconds, obstacle } = outcome;
  const lasting = (seconds: number | null): string =>
    seconds === null ? 'until someone acts' : `for about ${Math.max(1, Math.round(seconds))} s`;
  if (downSeconds === 0) return obstacle === 'budget' ? 'blocks the drain' : `degraded ${lasting(degradedSeconds)}`;
  return `down ${lasting(downSeconds)}${downSeconds !== null && degradedSeconds === null ? ', then degraded' : ''}`;
}

export interface Impact { readonly trial: Trial; readonly outcome: Outcome }

/** The trials that affect an application, worst first. */
export function impactsOn(id: string, trials: readonly Trial[]): Impact[] {
  const seconds = ({ downSeconds, degradedSeconds }: Outcome): number => Math.round(downSeconds || degradedSeconds || 0);
  return trials
    .flatMap((trial) => {
      const outcome = trial.outcomes[id];
      return outcome === undefined ? [] : { trial, outcome };
    })
    .sort((a, b) => severity(b.outcome) - severity(a.outcome) || seconds(b.outcome) - seconds(a.outcome));
}
