// How a project's deployments and rollbacks ended. The command records that beside the releases, so the timeline, the
// graphs and the webhook have it after any restart.

import { count, having, oneOf, optional, text } from '../../values/shape.ts';

export interface ReleaseEvent {
  /** By the command's clock, in RFC 3339. */
  readonly at: string;
  readonly kind: 'deployed' | 'deployFailed' | 'rolledBack' | 'rollbackFailed';
  readonly release: number;
  /** Who ran the command, as it reported. */
  readonly user?: string | undefined;
  readonly commit?: string | undefined;
  readonly failure?: string | undefined;
}

export const isReleaseEvent = having({
  at: text,
  kind: oneOf('deployed', 'deployFailed', 'rolledBack', 'rollbackFailed'),
  release: count,
  user: optional(text),
  commit: optional(text),
  failure: optional(text),
});

/** Whoever may deploy can write anything into the record. */
const textCharsMax = 300;

/** One sentence, without a full stop. */
export function describeReleaseEvent(project: string, { kind, release, user, commit, failure }: ReleaseEvent): string {
  const by = user === undefined ? '' : ` by ${user}`;
  const subject = `release ${release} of ${project}${commit === undefined ? '' : ` (commit ${commit.slice(0, 8)})`}`;
  const why = failure === undefined ? '' : `: ${failure.replace(/\.$/, '')}`;
  const sentences = {
    deployed: `R${subject.slice(1)} was deployed${by}`,
    deployFailed: `The deployment of ${subject}${by} failed${why}`,
    rolledBack: `A rollback${by} brought back ${subject}`,
    rollbackFailed: `A rollback${by} to ${subject} failed${why}`,
  };
  return sentences[kind].slice(0, textCharsMax).toWellFormed();
}
