// The cluster's problems as the front page shows them, and a few words for each that can be its headline.

import type { ShownApplication, View } from './view.ts';

export interface ShownProblem {
  readonly message: string;
  /** Null for advice: nothing has broken. */
  readonly headline: string | null;
  readonly application: ShownApplication | undefined;
}

const advice = ['TooFewMembers', 'TooFewVoters', 'QuorumInOneDomain', 'ProcessRuntime'];

/** Worst first. `%` is the subject's name. Other problems come last, headed by the start of their message. */
const headlines = new Map([
  ['Unreachable', '% is unreachable'],
  ['NotReady', '% is not ready'],
  ['VolumeUnavailable', 'The claim % is unavailable'],
  ['VolumeDamaged', 'The file system of % is damaged'],
  ['VolumeBlocked', 'Writes to % are waiting'],
  ['CrashLoop', '% is crashing in a loop'],
  ['NoReadyPod', '% has no ready pod'],
  ['RolloutStuck', 'The rollout of % is stuck'],
  ['CertificateExpiring', 'The certificate % needs renewing'],
  ['CertificateNotIssued', 'The certificate % is not issued'],
  ['BackupFailed', 'The last backup failed'],
  ['BackupOverdue', 'A backup is overdue'],
  ['DrillFailed', 'The last backup could not be restored'],
  ['DrillIncomplete', 'The last drill left something out'],
  ['DrillOverdue', 'A drill is overdue'],
  ['BackupHookFailed', 'A backup hook failed'],
  ['ClaimsNotBackedUp', 'Some claims are not backed up'],
]);
const ranks = [...headlines.keys()];
const headlineCharsMax = 70;

export function problemsOf({ cluster, applications }: View): ShownProblem[] {
  const bySubject = new Map(
    applications.map((each) => [`${each.kind.toLowerCase()}/${each.namespace}/${each.name}`, each]),
  );
  return (cluster?.problems ?? [])
    .map((message, at) => {
      // An older peer sends only messages.
      const id = cluster?.problemIds?.[at];
      const headline =
        id === undefined || id.subject === 'more' || advice.includes(id.reason) ? null : headlineOf(id, message);
      const rank = ranks.indexOf(id?.reason ?? '');
      return { message, headline, application: bySubject.get(id?.subject ?? ''), rank: rank < 0 ? ranks.length : rank };
    })
    .sort((a, b) => a.rank - b.rank);
}

function headlineOf({ reason, subject }: { reason: string; subject: string }, message: string): string {
  const name = subject.split('/').at(-1) ?? '';
  const [clause = ''] = message.split(/[.:,](?: |$)/);
  return (
    headlines.get(reason)?.replace('%', () => name) ??
    (clause.length > headlineCharsMax ? `${clause.slice(0, headlineCharsMax)}…` : clause)
  );
}

/** The headlines, worst first. An application that is down counts at once, even before it is a problem. */
export function brokenNow(view: View): string[] {
  const problems = problemsOf(view);
  const down = view.applications.filter(
    (application) => application.status === 'Down' && !problems.some((each) => each.application === application),
  );
  return [...problems.flatMap(({ headline }) => headline ?? []), ...down.map(({ name }) => `${name} has no ready pod`)];
}
