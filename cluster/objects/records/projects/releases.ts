// A compose project's releases, and the operation under way. `shoal deploy` keeps them in a ConfigMap, which the
// dashboard reads too.

import { hashText } from '../../../random.ts';
import { textAt } from '../../fields.ts';
import type { KubeObject } from '../../types.ts';
import { count, flag, having, listOf, oneOf, optional, text } from '../../values/shape.ts';
import type { ReleaseEvent } from './release-events.ts';

export const releasesRecordName = 'shoal-deploy.releases';

export interface ReleaseList<Release extends ReleaseSummary = ReleaseSummary> {
  /** Oldest first. */
  readonly releases: readonly Release[];
  /** The highest number given out so far. */
  readonly lastNumber: number;
  /** The last release that was deployed or returned to. */
  readonly current?: number | undefined;
  /** The release that `current` replaced. */
  readonly previous?: number | undefined;
  readonly operation?: Operation | undefined;
  /** Oldest first. Release 0.9.0 recorded neither these nor the next field, and readers must check both. */
  readonly events?: readonly ReleaseEvent[] | undefined;
  /** The hosts whose page worked when it was last deployed. The leader keeps requesting them. */
  readonly watchedHosts?: readonly string[] | undefined;
}

export interface ReleaseSummary {
  readonly number: number;
  /** When its deployment began, in RFC 3339. Unknown if the command of 0.7.0 or earlier deployed it. */
  readonly startedAt?: string | undefined;
  /** When it last became the current release. */
  readonly deployedAt?: string | undefined;
  /** Who first deployed it, and from which Git commit, as the command reported. Unknown before release 0.10.0. */
  readonly user?: string | undefined;
  readonly commit?: string | undefined;
  /** A rollback made it from that release, with newer values of stored variables. */
  readonly basedOn?: number | undefined;
  readonly outcome: 'unfinished' | 'failed' | 'succeeded' | 'rolledBack';
  readonly failure?: string | undefined;
  readonly images: readonly { readonly service: string; readonly image: string }[];
  /** The services that may have migrated data when it was deployed. */
  readonly migrations: readonly string[];
  /** The data has since been set back to before those migrations. */
  readonly isDataUndone?: boolean | undefined;
  /**
   * The restore point that was taken when it was last left. If that deployment failed and may have migrated data, the
   * point of the latest further attempt comes second.
   */
  readonly points: readonly ReleasePoint[];
}

export interface ReleasePoint {
  readonly name: string;
  /** The services of unfinished deployments that may already have migrated this data. */
  readonly migrated: readonly string[];
  /** The Deployments outside the release that were running, each with a hash of its images. Unknown for 0.7.0's points. */
  readonly orphans?: readonly Orphan[] | undefined;
}

export interface Orphan {
  readonly name: string;
  readonly version: string;
}

/** The states of the chart in `runtime/admin/deploy/releases/operation.ts`, other than `idle`. */
export const operationPhases = ['deploying', 'deployFailed', 'restoringData', 'rollingBack', 'rollbackFailed'] as const;

export interface Operation {
  readonly kind: 'deploy' | 'rollback' | 'dataRollback';
  readonly phase: (typeof operationPhases)[number];
  /** The release that it leads to. */
  readonly target: number;
  /** For a rollback, the release whose services it replaces. */
  readonly from?: number | undefined;
  /** The restore point that a deployment took, or that a data rollback returns to. */
  readonly point?: string | undefined;
  /** The restore point of the data that a data rollback replaces. */
  readonly undoPoint?: string | undefined;
  /** The services that may have migrated data since the current release was left. */
  readonly migrated: readonly string[];
  /** The services of an unfinished deployment that have since been deployed by themselves. */
  readonly finished?: readonly string[] | undefined;
  /** The Deployments that a data rollback stops, and that must run again even if no release has them. */
  readonly resumes: readonly string[];
  /** All Deployments that a data rollback has stopped since an operation last succeeded. 0.8.0 didn't record them. */
  readonly stopped?: readonly string[] | undefined;
  /** The hosts that answered before it or an earlier unfinished attempt. It succeeds only once they answer again. */
  readonly workingHosts?: readonly string[] | undefined;
  /** A rollback gives its release today's stored variables. */
  readonly keepsStoredValues?: boolean | undefined;
  /** The command of 0.7.0 or earlier began it, and didn't record whether it is a deployment or a rollback. */
  readonly isKindUnknown?: boolean | undefined;
}

export type ReleaseStatus =
  | 'current'
  | 'replaced'
  | 'rolled back'
  | 'failed'
  | 'unfinished'
  | 'rollback unfinished'
  | 'rollback failed';

export function statusOf({ current, operation }: ReleaseList, { number, outcome }: ReleaseSummary): ReleaseStatus {
  if (operation?.target === number && operation.kind !== 'deploy')
    return operation.phase === 'rollbackFailed' ? 'rollback failed' : 'rollback unfinished';
  if (number === current) return 'current';
  if (outcome === 'succeeded') return 'replaced';
  return outcome === 'rolledBack' ? 'rolled back' : outcome;
}

/** Where `--rollback` leads without `--to`. An unfinished rollback keeps its direction. */
export function rollbackTargetOf({ current, previous, operation }: ReleaseList): number | undefined {
  if (operation === undefined) return previous;
  return operation.kind === 'deploy' ? current : operation.target;
}

/** The list in the record, or null if there is none or it is damaged. Whoever may deploy can write anything there. */
export function releaseListIn(record: KubeObject | null): ReleaseList | null {
  try {
    const list: unknown = JSON.parse(textAt(record, 'data.releases'));
    return isReleaseList(list) ? (list as ReleaseList) : null;
  } catch {
    return null;
  }
}

export const stampOf = (history: string): string => hashText(history).toString(16);

/**
 * Whether the list still describes the project. It doesn't once a backup of 0.7.0 or earlier, which has no list, has
 * replaced `history`. Such a history has no `stamp`, which tells it from an interruption between the two records.
 */
export function isListCurrent(record: KubeObject | null, history: KubeObject | null): boolean {
  const stamp = stampOf(textAt(history, 'data.history'));
  if (stamp === textAt(record, 'data.stamp')) return true;
  return stamp === textAt(record, 'data.replacedStamp') && stamp === textAt(history, 'data.stamp');
}

const isReleaseList = having({
  releases: listOf(
    having({
      number: count,
      startedAt: optional(text),
      deployedAt: optional(text),
      user: optional(text),
      commit: optional(text),
      basedOn: optional(count),
      outcome: oneOf('unfinished', 'failed', 'succeeded', 'rolledBack'),
      failure: optional(text),
      images: listOf(having({ service: text, image: text })),
      migrations: listOf(text),
      isDataUndone: optional(flag),
      points: listOf(
        having({
          name: text,
          migrated: listOf(text),
          orphans: optional(listOf(having({ name: text, version: text }))),
        }),
      ),
    }),
  ),
  lastNumber: count,
  current: optional(count),
  previous: optional(count),
  operation: optional(
    having({
      kind: oneOf('deploy', 'rollback', 'dataRollback'),
      phase: oneOf(...operationPhases),
      target: count,
      from: optional(count),
      point: optional(text),
      undoPoint: optional(text),
      migrated: listOf(text),
      finished: optional(listOf(text)),
      resumes: listOf(text),
      stopped: optional(listOf(text)),
      workingHosts: optional(listOf(text)),
    }),
  ),
});
