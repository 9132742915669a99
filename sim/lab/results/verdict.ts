// Decides which differences between policies are real, and who wins. The text, the CSV files and the page all take
// their verdicts from here. A study of equal policies names a better one at most once in twenty.

import { labLimits } from '../model/limits.ts';
import { isOfTasks, metrics } from '../model/metrics.ts';
import type { MetricName } from '../model/metrics.ts';
import type { RunResult } from './compare.ts';
import { outagesBehind, outagesMin } from './evidence.ts';
import { confidence, criticalT, deviationOf, meanOf, pValueOf, withoutWindfalls } from './statistics.ts';
import { countUnserved } from './unserved.ts';

/** Two policies' runs of one case, in the same order of seeds. */
export interface Pair {
  readonly metric: MetricName;
  readonly policy: string;
  readonly baseline: string;
  readonly runs: readonly RunResult[];
  readonly baselineRuns: readonly RunResult[];
  /** Policy minus baseline, for each seed. */
  readonly differences: readonly number[];
}

export interface Ruling {
  /** Null unless the study can tell. */
  readonly better: string | null;
  /** Why it can't. */
  readonly doubt?: 'one-seed' | 'same' | 'chance' | 'few-outages' | 'unserved';
  /** How many seeds would probably tell, if the difference is as large as it seems. Absent if no study has as many. */
  readonly seedsNeeded?: number;
  /** With `unserved`: the tasks, in all seeds, that the other policy started or completed and the leading one didn't. */
  readonly unserved?: number;
}

/** The answer among rivals: the policies of a case, or in a sweep of several policies those with one value. */
export interface Verdict extends Omit<Ruling, 'better'> {
  readonly value?: string;
  /** The policy that is better than each of the others. */
  readonly winner: string | null;
  /** Those that no rival is better than, from the best mean down. */
  readonly unbeaten: readonly string[];
  /** Those for which the metric is unknown. With any, nobody wins. */
  readonly unknown: readonly string[];
}

/** Equal differences have no spread to test. With fewer seeds, they are equal by chance more than once in twenty. */
const equalSeedsMin = 6;
/** Added to the critical t, it gives a real difference four chances in five to be found. */
const powerMargin = 0.84;
/** Beyond this, the critical t hardly changes. */
const degreesMax = 200;

/** A policy can improve these by leaving hard tasks out. */
const isImprovedByDropping = (metric: MetricName): boolean => isOfTasks(metric) && metric !== 'tasksCompleted';

/** Rules on pairs that share one chance of error, by Holm's method. */
export function rulingsOn(family: readonly Pair[]): Map<Pair, Ruling> {
  const rulings = new Map<Pair, Ruling>();
  const differing: Pair[] = [];
  for (const pair of family) {
    const { metric, differences } = pair;
    if (metrics[metric].better === null) rulings.set(pair, { better: null });
    else if (differences.length < 2) rulings.set(pair, { better: null, doubt: 'one-seed' });
    else if (differences.every((each) => each === 0)) rulings.set(pair, { better: null, doubt: 'same' });
    else differing.push(pair);
  }
  // The chance that a rare and costly kind of outage is absent falls exponentially with the outages, and so must be as
  // much smaller as each comparison's share of the error.
  const outagesNeeded = outagesMin * (1 + Math.log(differing.length) / -Math.log(1 - confidence));
  const tests = differing.map((pair) => {
    const evidence = outagesBehind(pair) / outagesNeeded;
    return { pair, evidence, p: evidence < 1 ? 1 : chanceOf(clearest(pair.differences)) };
  });
  const criticalFor = criticalTs(1 - (1 - confidence) / tests.length);
  let isClear = true;
  for (const [at, { pair, p, evidence }] of tests.sort((a, b) => a.p - b.p).entries()) {
    isClear &&= p < (1 - confidence) / (tests.length - at);
    rulings.set(pair, isClear ? clearRuling(pair) : unclearRuling(pair, evidence, criticalFor));
  }
  return rulings;
}

/** `ranked` are the rivals with a known result, from the best mean down. `duels` are the rulings among them. */
export function verdictOn(
  ranked: readonly string[],
  unknown: readonly string[],
  duels: readonly (Ruling & Pick<Pair, 'policy' | 'baseline'>)[],
): Verdict {
  const duelsOf = (name: string | undefined): typeof duels =>
    duels.filter(({ policy, baseline }) => policy === name || baseline === name);
  const unbeaten = ranked.filter((name) => duelsOf(name).every(({ better }) => better === null || better === name));
  const [leader] = ranked;
  const open = duelsOf(leader).filter(({ better }) => better !== leader);
  const verdict = { winner: null, unbeaten, unknown };
  if (unknown.length > 0 || ranked.length < 2) return verdict;
  if (open.length === 0) return { ...verdict, winner: leader ?? null };
  // More seeds can't help with the first two.
  const doubt = (['unserved', 'one-seed', 'few-outages', 'chance', 'same'] as const).find((each) =>
    open.some((duel) => duel.doubt === each),
  );
  if (doubt === 'unserved')
    return { ...verdict, doubt, unserved: Math.max(...open.map(({ unserved = 0 }) => unserved)) };
  const needs = open.filter((duel) => duel.doubt !== 'same').map(({ seedsNeeded = Infinity }) => seedsNeeded);
  const seedsNeeded = Math.max(...needs);
  return { ...verdict, ...(doubt && { doubt }), ...(Number.isFinite(seedsNeeded) && { seedsNeeded }) };
}

const hasNoSpread = (values: readonly number[]): boolean => deviationOf(values) <= 1e-9 * Math.abs(meanOf(values));

/** The mean in standard deviations. */
const effectOf = (values: readonly number[]): number => meanOf(values) / deviationOf(values);

/** A seed in which the leader gained far more than usual widens the spread, and must not cost it the verdict. */
function clearest(differences: readonly number[]): readonly number[] {
  const sign = Math.sign(meanOf(differences));
  const cut = withoutWindfalls(differences, sign);
  return sign * effectOf(cut) > sign * effectOf(differences) ? cut : differences;
}

function chanceOf(differences: readonly number[]): number {
  if (!hasNoSpread(differences)) return pValueOf(differences);
  return differences.length < equalSeedsMin ? 1 : 0;
}

function clearRuling({ metric, policy, baseline, runs, baselineRuns, differences }: Pair): Ruling {
  const leads = meanOf(differences) > 0 === (metrics[metric].better === 'higher');
  const [ahead, behind] = leads ? [runs, baselineRuns] : [baselineRuns, runs];
  const unserved = isImprovedByDropping(metric) ? countUnserved(ahead, behind) : 0;
  if (unserved > 0 && unserved >= countUnserved(behind, ahead)) return { better: null, doubt: 'unserved', unserved };
  return { better: leads ? policy : baseline };
}

/** `evidence` is the share of the needed outages that lie behind the difference. */
function unclearRuling({ differences }: Pair, evidence: number, criticalFor: (seeds: number) => number): Ruling {
  const doubt = evidence < 1 ? 'few-outages' : 'chance';
  const effect = Math.abs(effectOf(clearest(differences)));
  const forOutages = Math.ceil(differences.length / Math.max(evidence, 1 / outagesMin));
  let seeds = Math.max(differences.length + 1, forOutages, equalSeedsMin);
  while (seeds <= labLimits.runsMax && effect * Math.sqrt(seeds) < criticalFor(seeds) + powerMargin) {
    seeds = Math.ceil(1.1 * seeds);
  }
  const step = seeds < 10 ? 1 : 10 ** Math.max(1, Math.floor(Math.log10(seeds)) - 1);
  return { better: null, doubt, ...(seeds <= labLimits.runsMax && { seedsNeeded: Math.ceil(seeds / step) * step }) };
}

function criticalTs(level: number): (seeds: number) => number {
  const known = new Map<number, number>();
  return (seeds) => known.getOrInsertComputed(Math.min(degreesMax, seeds - 1), (degrees) => criticalT(degrees, level));
}
