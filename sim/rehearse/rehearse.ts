// Rehearses every single failure of a cluster, then looks for fixes.

import { readFileSync, statSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { at } from '../../cluster/objects/fields.ts';
import type { Inventory } from '../../sdk/inventory.ts';
import { BadInput } from '../world/artefact.ts';
import type { SchedulerSpec } from '../world/policy/load.ts';
import { readDocuments } from '../scenario/file/read.ts';
import { scenarioLimits } from '../scenario/limits.ts';
import { loadScenario } from '../scenario/file/load.ts';
import type { ScenarioSource } from '../scenario/file/load.ts';
import { cautionsOf } from './cautions.ts';
import { ownersAmong } from './copy/owners.ts';
import { namespaceOf } from './copy/types.ts';
import { commandOf } from './fix.ts';
import { createPool } from './pool.ts';
import { findRemedy } from './remedy.ts';
import type { Attempt } from './remedy.ts';
import { hasWeakness, isAlreadyDown, isSurvived } from './report.ts';
import type { Findings, PlacedPod, Rehearsal, Trial } from './report.ts';
import type { Snapshot } from './snapshot.ts';
import { fromFiles, fromInventory, fromScenario } from './sources.ts';
import type { Files, Subject } from './sources.ts';
import { parseTimingsChoice } from './timings.ts';
import { chosenFailures, failuresOf } from './trial.ts';

export interface RehearseOptions {
  /** Also fail every pair of nodes. */
  readonly pairs?: boolean | undefined;
  /** Only these failures: `node=NAME`, `zone=NAME` or `drain=NAME`. Without a name, all of that kind. */
  readonly failures?: readonly string[] | undefined;
  /** Judge only the applications of these namespaces. The others still run. */
  readonly namespaces?: readonly string[] | undefined;
  /** `shoal`, `kubernetes`, single timings such as `nodeGrace=20s,toleration=1m`, or both. By default the cluster's own. */
  readonly timings?: string | undefined;
  /** Whether to look for fixes. True by default. */
  readonly fixes?: boolean | undefined;
  /** Threads. By default one, and one for each core if there is much to do. */
  readonly workers?: number | undefined;
  /** The scheduling policy, in place of the scenario's or the default. */
  readonly scheduler?: SchedulerSpec | undefined;
  /** Round 0 examines the cluster as it is; later rounds try fixes. */
  readonly onProgress?: (progress: { round: number; done: number; total: number }) => void;
}

/** Failures times pods below which starting threads costs more than it saves. */
const parallelFrom = 1_000_000;
/** By default, because each thread holds a copy of the cluster. */
const workersMax = 8;

const harmfulChange =
  'Applying the change does harm by itself, with no failure. The failures and any fixes are rehearsed on the cluster as the change leaves it.';

export async function rehearse(
  source: ScenarioSource | Inventory | Files,
  options: RehearseOptions = {},
): Promise<Rehearsal> {
  const { snapshot, assumptions, unknowns: doubts, change } = await subjectOf(source, options);
  const { namespaces = [], failures: choices = [] } = options;
  const empty = namespaces.find((namespace) => snapshot.applications.every(({ id }) => namespaceOf(id) !== namespace));
  if (empty !== undefined) throw new BadInput(`the namespace "${empty}" has no applications`);
  const isJudged = (namespace: string): boolean =>
    namespaces.length === 0 || namespace === '' || namespaces.includes(namespace);
  const unknowns = doubts.filter(([namespace]) => isJudged(namespace)).map(([, text]) => text);
  const failuresIn = (subject: Snapshot): ReturnType<typeof failuresOf> =>
    choices.length > 0 ? chosenFailures(subject, choices) : failuresOf(subject, options.pairs ?? false);
  const isSmall = failuresIn(snapshot).length * snapshot.objects.pods.length < parallelFrom;
  const { workers = isSmall ? 1 : Math.min(availableParallelism(), workersMax) } = options;
  if (!Number.isInteger(workers) || workers < 1) throw new BadInput('the number of workers must be 1 or more');
  const pool = createPool(workers);
  let round = 0;

  async function examine(subject: Snapshot): Promise<Findings> {
    const failures = failuresIn(subject),
      total = failures.length;
    const all = await pool.run(subject, failures, (done) => options.onProgress?.({ round, done, total }));
    round += 1;
    return findingsOf(subject.applications, all);
  }

  function findingsOf(every: Findings['applications'], all: readonly Trial[]): Findings {
    const trials = all.map((trial) => ({
      ...trial,
      outcomes: Object.fromEntries(Object.entries(trial.outcomes).filter(([id]) => isJudged(namespaceOf(id)))),
    }));
    const applications = every.filter(({ id }) => isJudged(namespaceOf(id)));
    const isWeak = applications.some(isAlreadyDown) || trials.some(hasWeakness);
    const survives = !isWeak && unknowns.length === 0 && trials.every(isSurvived);
    return { survives, result: isWeak ? 'weak' : survives ? 'survives' : 'unknown', unknowns, applications, trials };
  }

  /** Fixes are tried on the cluster as the change leaves it, so none of them alters the change's own trial. */
  const withChange = (findings: Findings): Findings =>
    change === undefined ? findings : findingsOf(findings.applications, [...findings.trials, change]);

  try {
    const original: Attempt = { fixes: [], snapshot, findings: await examine(snapshot) };
    const { fixes, findings, withheld = [] } = options.fixes === false ? original : await findRemedy(original, examine);
    const isHarmful = change !== undefined && findingsOf([], [change]).result === 'weak';
    return {
      ...withChange(original.findings),
      platform: snapshot.platform,
      voters: snapshot.voters,
      ...(namespaces.length > 0 && { namespaces }),
      placement: placementOf(snapshot, original.findings),
      assumptions,
      cautions: [...(isHarmful ? [harmfulChange] : []), ...cautionsOf(snapshot, original.findings), ...withheld],
      fixes: fixes.map((fix) => ({ description: fix.description, command: commandOf(fix) })),
      afterFixes: fixes.length === 0 ? null : withChange(findings),
    };
  } finally {
    await pool.close();
  }
}

function placementOf({ objects: { pods, workloads } }: Snapshot, { applications }: Findings): PlacedPod[] {
  const ownerOf = ownersAmong(workloads);
  const judged = new Set(applications.map(({ id }) => id));
  return pods
    .map((pod) => ({ name: pod.metadata.name, node: pod.spec.nodeName ?? '', application: ownerOf(pod).id }))
    .filter(({ node, application }) => node !== '' && judged.has(application));
}

async function subjectOf(
  source: ScenarioSource | Inventory | Files,
  { scheduler, timings }: RehearseOptions,
): Promise<Subject> {
  const choice = timings === undefined ? undefined : parseTimingsChoice(timings);
  if (typeof source === 'string' && hasObjects(source)) return fromFiles({ files: [source] }, scheduler, choice);
  if (typeof source !== 'string' && 'files' in source) return fromFiles(source, scheduler, choice);
  if (typeof source !== 'string' && 'objects' in source) return fromInventory(source, scheduler, choice);
  const scenario = await loadScenario(source);
  return fromScenario(scheduler === undefined ? scenario : { ...scenario, scheduler, baseDir: '.' }, choice);
}

/** Whether it is a folder, or a file of Kubernetes objects rather than a scenario. */
function hasObjects(path: string): boolean {
  const stats = statSync(path, { throwIfNoEntry: false });
  if (stats === undefined) return false;
  // Parsing a large dump only to recognise it would double the time.
  if (stats.isDirectory() || (stats.size < scenarioLimits.fileBytesMax && /^kind: /m.test(readFileSync(path, 'utf8'))))
    return true;
  return at(readDocuments(path)[0]?.value, 'kind') !== undefined;
}
