// Answers "what does this change break?": searches the new manifests, searches the released ones for the same findings,
// and searches again with each patch that may cure one.

import { variantThreads } from '../scenario/examine/replayer.ts';
import { stepsOf } from '../scenario/runner/cause.ts';
import type { Cause } from '../scenario/runner/cause.ts';
import { runScenario } from '../scenario/runner/run.ts';
import { idOf } from '../scenario/file/surroundings/objects.ts';
import { isAtLeast, nameOf, severities } from './findings.ts';
import type { CheckFinding, CheckReport, Observation, Rule, Severity } from './findings.ts';
import { loadInput } from './inputs.ts';
import type { CheckInput, Loaded } from './inputs.ts';
import type { Plan, Versions } from './plans.ts';
import { patched } from './patches.ts';
import type { Remedy } from './patches.ts';
import { remediesFor } from './remedies.ts';
import { search } from './search.ts';
import type { Searched, SearchOptions } from './search.ts';

export interface CheckOptions extends CheckInput {
  /** The least severity of a new finding that fails the check. Default: `error`. */
  readonly failOn?: Severity | undefined;
  /** Whether to look for patches. True by default. */
  readonly patches?: boolean | undefined;
  /** No plan begins after this much real time. Default: ten minutes. */
  readonly budgetMs?: number | undefined;
  readonly workers?: number | undefined;
  /** No plan begins once this is aborted. */
  readonly signal?: AbortSignal;
  readonly onProgress?: (phase: string, done: number, total: number) => void;
}

type Search = (phase: string, versions: Versions, stopsAt?: SearchOptions['stopsAt']) => Promise<Searched>;

/** Rejects with `BadInput` if the input can't be read. Tests choose `only` some plans. */
export async function checkManifests(options: CheckOptions, only?: (plan: Plan) => boolean): Promise<CheckReport> {
  const { failOn = 'error', budgetMs = 600_000, workers = 1, platform = 'kubernetes' } = options;
  const loaded = loadInput(options);
  const { versions, waivers } = loaded;
  const deadlineMs = performance.now() + budgetMs;
  const stage = {
    ...loaded,
    threads: variantThreads(workers, runScenario),
    hasTime: () => performance.now() < deadlineMs && !options.signal?.aborted,
  };
  const run: Search = (phase, subject, stopsAt = () => false) =>
    search(stage, subject, { only, stopsAt, onProgress: (done, total) => options.onProgress?.(phase, done, total) });
  try {
    const { observations, ...searched } = await run('Checking', versions);
    const needsBaseline = versions.released !== undefined && observations.some(({ severity }) => severity !== 'note');
    const baseline = needsBaseline
      ? (await run('Checking the released version', { objects: versions.released ?? [] })).observations
      : [];
    const judged = observations
      // Flaws of the released version come back with it.
      .filter((each) => !(each.planKind === 'rollback' && isAmong(each, baseline)))
      .map((each): CheckFinding => {
        const isKnown = isAmong(each, baseline);
        return { ...each, isKnown, fails: !isKnown && isAtLeast(each.severity, failOn) };
      });
    let findings = distinct(judged).map((each) => {
      const waiver = namesOf(each)
        .map((name) => waivers.get(name))
        .find(Boolean);
      return explained(
        { ...each, waiver, fails: each.fails && waiver === undefined },
        remediesFor(each, versions)[0],
        loaded,
      );
    });
    for (const finding of options.patches === false ? [] : findings.filter(({ fails }) => fails))
      if (findings.includes(finding) && stage.hasTime())
        findings = await withPatch(finding, findings, observations, loaded, run);

    const notChecked = [...loaded.notChecked, ...searched.notChecked].map((each) => {
      const waiver = waivers.get(nameOf({ rule: 'not-checked', object: each.object ?? '' }));
      return { ...each, ...(waiver && { waiver }) };
    });
    const names = [
      ...findings.flatMap(namesOf),
      ...notChecked.map(({ object = '' }) => nameOf({ rule: 'not-checked', object })),
    ];
    return {
      result: findings.some(({ fails }) => fails)
        ? 'failed'
        : notChecked.some(({ waiver }) => !waiver)
          ? 'incomplete'
          : 'passed',
      platform,
      findings,
      ...searched,
      notChecked,
      assumptions: [...loaded.assumptions, ...searched.assumptions],
      unusedWaivers: [...waivers.keys()].filter((name) => !names.includes(name)),
    };
  } finally {
    await stage.threads.close();
  }
}

/**
 * Whether two findings have the same cause. Comparing symptoms alone would let an old mistake hide a new one. If `one`
 * is unknown, it matches any cause.
 */
const isSameCause = (one: Cause, other: Cause): boolean =>
  one.kind === 'unknown' || (one.kind === other.kind && one.detail === other.detail);

const isAmong = (one: Observation, others: readonly Observation[]): boolean =>
  others.some(
    (other) =>
      other.rule === one.rule &&
      namesOf(other).includes(nameOf(one)) &&
      isSameCause(one.cause, other.cause) &&
      isAtLeast(other.severity, one.severity),
  );

/** A finding's names: one for its own object, and one for each object that shares the cause. */
const namesOf = ({ rule, object, cause }: Observation): string[] =>
  [object, ...(cause.sharedWith ?? [])].map((each) => nameOf({ rule, object: each }));

/** One mistake shows under each rule of a family, depending on the plan. */
const families: Partial<Record<Rule, Rule>> = { rollout: 'replicas', budget: 'outage', cascade: 'outage' };

/** Keeps the worst of each family for each object, and among equals that of the simplest plan. */
function distinct(all: readonly CheckFinding[]): CheckFinding[] {
  const rank = ({ fails, severity, isKnown, rule }: CheckFinding): number =>
    Number(!fails) * 100 + severities.indexOf(severity) * 10 + Number(isKnown) * 2 + Number(rule === 'budget');
  const groups = Map.groupBy(
    all.toSorted((a, b) => rank(a) - rank(b)),
    ({ rule, object }) => nameOf({ rule: families[rule] ?? rule, object }),
  );
  const worst = [...groups.values()].flatMap(([first]) => first ?? []);
  return worst.filter((each) => !worst.some((other) => repeats(each, other)));
}

/** Whether a finding duplicates `other`, by reporting the same mistake on a different object. */
function repeats({ object, cause, severity }: CheckFinding, other: CheckFinding): boolean {
  if (other.object === object || other.cause.kind !== cause.kind || !isAtLeast(other.severity, severity)) return false;
  // Match missing-port findings by address, because the install check blames the client, while the upgrade check
  // blames the Service that dropped the port.
  const isSameAddress = cause.kind === 'missing-port' && cause.detail === other.cause.detail;
  // When several NetworkPolicies share the blame, prefer the upgrade check's finding, which names the policy that
  // changed.
  const isShared = other.cause.sharedWith?.includes(object) === true && other.fails;
  if (isShared && (severity !== 'error' || !cause.sharedWith?.includes(other.object))) return true;
  return other.object === cause.object || (isSameAddress && other.fails && severity !== 'error');
}

function explained(finding: CheckFinding, remedy: Remedy | undefined, { manifests }: Loaded): CheckFinding {
  const { cause } = finding;
  const [id, field] = remedy?.culprit
    ? [idOf(remedy.culprit[0]), stepsOf(remedy.culprit[1])]
    : [cause.object, cause.field ?? finding.field];
  const place = manifests.findLast(({ object }) => idOf(object) === id)?.placeOf?.(field ?? ['kind']);
  return { ...finding, place, field, advice: remedy?.advice };
}

/** Other findings that the patch cures too were the same mistake, and are dropped. */
async function withPatch(
  finding: CheckFinding,
  findings: CheckFinding[],
  before: readonly Observation[],
  loaded: Loaded,
  run: Search,
): Promise<CheckFinding[]> {
  const { versions } = loaded;
  const refutes = (each: Observation): boolean =>
    isAmong(finding, [each]) || (each.severity === 'error' && !isAmong(each, before));
  for (const remedy of remediesFor(finding, versions)) {
    const { patch = [] } = remedy;
    if (patch.length === 0) continue;
    const { observations, plans } = await run(
      `Trying a patch for ${nameOf(finding)}`,
      { ...versions, objects: patched(versions.objects, patch) },
      refutes,
    );
    if (observations.some(refutes) || plans.some(({ isPlayed }) => !isPlayed)) continue;
    return findings.flatMap((each) => {
      if (each === finding) return { ...explained(finding, remedy, loaded), patch };
      return each.patch || each.waiver || isAmong(each, observations) ? each : [];
    });
  }
  return findings;
}
