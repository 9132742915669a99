// What the page says of a rehearsal, its failures and its pods.

import { hasWeakness, isAlreadyDown, isSurvived, isWeakness, recoversAlone } from '../../../../sdk/rehearsal.ts';
import type { Outcome, PlacedPod, Rehearsal, Trial } from '../../../../sdk/rehearsal.ts';
import { plural } from './format.ts';
import { covers, unknown } from './health.ts';
import type { Marked, View } from './view.ts';

export const alreadyDown: Marked = { tone: 'bad', status: 'Already down' };
const staysUp: Marked = { tone: 'good', status: 'Stays up' };

/** The ids of the applications that were down before any failure. */
export const alreadyDownIn = ({ applications }: Rehearsal): string[] =>
  applications.filter(isAlreadyDown).map(({ id }) => id);

/**
 * The first page says "survives" if applications start elsewhere by themselves, while a rehearsal also counts the
 * interruption until then as a weakness. So the title tells the two apart.
 */
export function titleOf(rehearsal: Rehearsal): string {
  const { trials, result } = rehearsal;
  if (result === 'unknown') return 'No weakness was found, but not everything could be judged';
  const down = alreadyDownIn(rehearsal).length;
  const clauses = down === 0 ? [] : [`${plural(down, 'application')} ${down === 1 ? 'is' : 'are'} already down`];
  const all = plural(trials.length, 'rehearsed failure');
  const recovered = trials.filter(recoversAlone);
  const interrupting = recovered.filter((trial) => !isSurvived(trial)).length;
  clauses.push(
    `${down === 0 ? 'The cluster recovers by itself' : 'The others recover by themselves'} from ${recovered.length} of ${all}`,
  );
  if (interrupting > 0) clauses.push(`Until then, ${interrupting} of those would interrupt an application`);
  return clauses.join('. ');
}

export function markOfTrial(trial: Trial): Marked {
  if (isSurvived(trial)) return { tone: 'good', status: 'survived' };
  if (recoversAlone(trial)) return { tone: 'warn', status: 'recovers' };
  return hasWeakness(trial) ? { tone: 'bad', status: 'weakness' } : { tone: 'idle', status: 'unknown' };
}

export function markOfOutcome(outcome: Outcome): Marked {
  if (outcome.unknown && !isWeakness(outcome)) return unknown;
  if (outcome.losesData) return { tone: 'bad', status: 'Loses its data' };
  return outcome.downSeconds === 0 ? { tone: 'warn', status: 'Degraded' } : { tone: 'bad', status: 'Down' };
}

export function markOfPod({ application, node }: PlacedPod, trial: Trial, down: ReadonlySet<string>): Marked {
  if (down.has(application)) return alreadyDown;
  const outcome = trial.outcomes[application];
  const isHit = trial.failure.nodes.includes(node);
  // A DaemonSet needs no replacement, so it has no outcome. A drain leaves its pod running.
  if (outcome === undefined)
    return isHit && trial.failure.kind !== 'drain' ? { tone: 'idle', status: 'Stops with its node' } : staysUp;
  const isSpared = !isHit && outcome.downSeconds === 0 && !outcome.unknown;
  return isSpared ? staysUp : markOfOutcome(outcome);
}

/** Whether long-running pods of the rehearsed namespaces have come, gone or moved. False if the view can't tell. */
export function hasChangedSince({ placement, namespaces }: Rehearsal, view: View): boolean {
  if (placement === undefined || !covers(view, '') || view.workloads.omitted > 0) return false;
  function isCompared({ application, node }: PlacedPod): boolean {
    const [namespace = '', kind = ''] = application.split('/');
    const isJudged = view.workloads.namespaces.includes(namespace) && (namespaces?.includes(namespace) ?? true);
    return isJudged && node !== '' && !kind.endsWith('Job');
  }
  const keysOf = (pods: readonly PlacedPod[]): string =>
    pods
      .filter(isCompared)
      .map(({ application, name, node }) => `${application.split('/')[0]}/${name} ${node}`)
      .sort()
      .join();
  const running = view.pods.filter(
    ({ health, isStranded, hasFailed }) => health !== 'ended' && !isStranded && !hasFailed,
  );
  return keysOf(placement) !== keysOf(running);
}
