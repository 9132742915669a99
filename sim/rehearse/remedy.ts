// Searches for fixes. Each round proposes some for the remaining weaknesses, applies all so far to the original
// cluster, and repeats every trial. Only a set of fixes that was rehearsed exactly as reported is returned.

import { applicationId } from '../scenario/runner/applications.ts';
import { quorumId, rehearseFixes } from './fix.ts';
import type { Fix } from './fix.ts';
import { capacityFixes, quorumFixes } from './node-fixes.ts';
import { impactsOn, isAlreadyDown, isWeakness, severity } from './report.ts';
import type { Findings, Outcome } from './report.ts';
import type { Snapshot } from './snapshot.ts';
import { volumeFixes } from './volume-fixes.ts';
import { workloadFixes } from './workload-fixes.ts';

export interface Attempt {
  readonly fixes: readonly Fix[];
  readonly snapshot: Snapshot;
  readonly findings: Findings;
  /** Fixes that would help but do harm, each with the reason. */
  readonly withheld?: readonly string[];
}

/** Enough for fixes that build on each other: nodes for a quorum, then replicas, then spreading, then room. */
const roundsMax = 4;

/** Returns no fixes if nothing helps. */
export async function findRemedy(
  original: Attempt,
  examine: (snapshot: Snapshot) => Promise<Findings>,
): Promise<Attempt> {
  const withheld = new Map<string, string>();
  const withhold = ({ description }: Fix, why: string): unknown =>
    withheld.set(description, `Not suggested: ${description}. ${why}.`);

  async function attempt(fixes: readonly Fix[]): Promise<Attempt> {
    const { snapshot, troubles } = await rehearseFixes(original.snapshot, fixes);
    if (troubles.size === 0) return { fixes, snapshot, findings: await examine(snapshot) };
    for (const [id, trouble] of troubles) {
      const own = fixes.filter(({ patch, helps }) => patch !== undefined && helps[0] === id);
      // More replicas may be harmless without the new template, so they get another try.
      for (const fix of own.some(rollsOut) ? own.filter(rollsOut) : own) withhold(fix, `Its rollout ${trouble}`);
    }
    return attempt(fixes.filter(({ description }) => !withheld.has(description)));
  }

  /** For each fix, the findings that it was proposed for. */
  const proposedFor = new Map<Fix, Findings>();
  let current = original;
  for (let round = 0; round < roundsMax; round += 1) {
    const tried = new Set([...current.fixes.map(({ description }) => description), ...withheld.keys()]);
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
    const victim =
      useful.length < fixes.length
        ? undefined
        : findings.applications.find(({ id }) => harms(id, original.findings, findings));
    const culprits = victim === undefined ? [] : suspects(fixes, victim.id);
    for (const fix of culprits) withhold(fix, `It would make ${victim?.name} worse off`);
    const kept = useful.filter((fix) => !culprits.includes(fix));
    if (kept.length === 0) return { ...original, withheld: [...withheld.values()] };
    if (kept.length === fixes.length) return { ...current, withheld: [...withheld.values()] };
    current = await attempt(kept);
  }
}

const rollsOut = ({ patch }: Fix): boolean => patch !== undefined && 'template' in patch.spec;

/** The application's own fixes, or else the later half of those that move or add pods. */
function suspects(fixes: readonly Fix[], id: string): Fix[] {
  const patches = fixes.filter(({ patch }) => patch !== undefined);
  const own = patches.filter(({ helps }) => helps.includes(id));
  return own.length > 0 ? own : patches.slice(Math.floor(patches.length / 2));
}

function harms(id: string, before: Findings, after: Findings): boolean {
  const worst = ({ trials }: Findings): Outcome | undefined => impactsOn(id, trials)[0]?.outcome;
  return (
    isWeakness(worst(after)) &&
    severity(worst(after)) > severity(worst(before)) &&
    before.applications.some((each) => each.id === id && !isAlreadyDown(each))
  );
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
