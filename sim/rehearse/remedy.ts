// Searches for fixes. Each round proposes some for the remaining weaknesses, applies all so far to the original
// cluster, and repeats every trial. Only a set of fixes that was rehearsed exactly as reported is returned.

import { applicationId } from '../scenario/runner/applications.ts';
import { applyFixes, quorumId } from './fix.ts';
import type { Fix } from './fix.ts';
import { capacityFixes, quorumFixes } from './node-fixes.ts';
import { impactsOn, isWeakness, severity } from './report.ts';
import type { Findings } from './report.ts';
import type { Snapshot } from './snapshot.ts';
import { volumeFixes } from './volume-fixes.ts';
import { workloadFixes } from './workload-fixes.ts';

export interface Attempt {
  readonly fixes: readonly Fix[];
  readonly snapshot: Snapshot;
  readonly findings: Findings;
}

/** Enough for fixes that build on each other: nodes for a quorum, then replicas, then spreading, then room. */
const roundsMax = 4;

/** Returns `original` if nothing helps. */
export async function findRemedy(
  original: Attempt,
  examine: (snapshot: Snapshot) => Promise<Findings>,
): Promise<Attempt> {
  async function attempt(fixes: readonly Fix[]): Promise<Attempt> {
    const snapshot = await applyFixes(original.snapshot, fixes);
    return { fixes, snapshot, findings: await examine(snapshot) };
  }

  /** For each fix, the findings that it was proposed for. */
  const proposedFor = new Map<Fix, Findings>();
  let current = original;
  for (let round = 0; round < roundsMax; round += 1) {
    const tried = new Set(current.fixes.map(({ description }) => description));
    const fresh = propose(current).filter(({ description }) => !tried.has(description));
    if (fresh.length === 0) break;
    for (const fix of fresh) proposedFor.set(fix, current.findings);
    current = await attempt([...current.fixes, ...fresh]);
  }
  for (;;) {
    const { fixes, findings } = current;
    const useful = fixes.filter((fix) =>
      fix.helps.some((id) => improves(id, proposedFor.get(fix) ?? findings, findings)),
    );
    if (useful.length === 0) return original;
    if (useful.length === fixes.length) return current;
    current = await attempt(useful);
  }
}

function propose({ snapshot, findings: { applications, trials } }: Attempt): Fix[] {
  const workloads = new Map(snapshot.objects.workloads.map((each) => [applicationId(each), each]));
  const weaknesses = applications.flatMap((application) => {
    const workload = workloads.get(application.id);
    const impacts = impactsOn(application.id, trials).filter(({ outcome }) => isWeakness(outcome));
    return workload === undefined || workload.kind === 'DaemonSet'
      ? []
      : { ...application, ...snapshot.traits[application.id], workload, impacts };
  });
  // A lost quorum hides every other obstacle.
  const forQuorum = quorumFixes(snapshot, trials);
  if (forQuorum.length > 0) return forQuorum;
  return [
    ...capacityFixes(snapshot, weaknesses),
    ...weaknesses.flatMap((each) => [...workloadFixes(snapshot, each), ...volumeFixes(snapshot, each)]),
  ];
}

function improves(id: string, before: Findings, after: Findings): boolean {
  if (id === quorumId) return after.trials.every(({ quorumLost }) => !quorumLost);
  const worst = ({ trials }: Findings): number => severity(impactsOn(id, trials)[0]?.outcome);
  const unready = ({ applications }: Findings): number => {
    const application = applications.find((each) => each.id === id);
    return application === undefined ? Infinity : application.replicas - application.ready;
  };
  const weaknesses = ({ trials }: Findings): number => trials.filter(({ outcomes }) => isWeakness(outcomes[id])).length;
  const isBetter =
    worst(after) < worst(before) || (worst(after) === worst(before) && weaknesses(after) < weaknesses(before));
  return isBetter && unready(after) <= unready(before);
}
