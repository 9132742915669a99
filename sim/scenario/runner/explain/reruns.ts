// Runs a seed again to learn more about it: the cause of its failure, and its events for the page.

import type { FaultSpan, Recording } from '../../../page/data.ts';
import type { PodLog } from '../../../page/pod-log.ts';
import { packPods } from '../../../page/pod-page.ts';
import type { HoldSetting } from '../../../programs/kernel/holds.ts';
import { BadInput } from '../../../world/artefact.ts';
import type { Cluster, InspectedSpec } from '../simulated/cluster.ts';
import { faultTitle, firstFailureAt } from '../result.ts';
import type { Diagnosis, ScenarioResult, Symptom } from '../result.ts';
import { diagnose } from './diagnosis.ts';
import type { Evidence } from './diagnosis.ts';
import type { Strike } from './effects.ts';
import { diagnoseHolds } from './holds.ts';
import { recordPods } from './recorder.ts';
import { failuresOf, mainFailureOf } from '../judging/failures.ts';

export interface RerunOptions extends Pick<InspectedSpec, 'keeps'> {
  /** Before the set-up. */
  readonly onCluster?: (cluster: Cluster) => void;
  /** The clock starts now. The run lasts at least until the promise settles. */
  readonly onStart?: (cluster: Cluster) => Promise<void>;
  /** A saved crash state has no cluster, and calls these in place of the two above. */
  readonly watcher?: { onPods(source: PodSource): void; onStart(source: PodSource): Promise<void> };
  /** In place of the scenario's. */
  readonly holds?: HoldSetting;
  readonly onEvidence?: (evidence: Evidence) => void;
}

export type PodSource = Pick<Cluster, 'events' | 'pods' | 'nowMs' | 'state'>;

/** The options for following the pods of any run. */
export function watching(watcher: NonNullable<RerunOptions['watcher']>): RerunOptions {
  return { onCluster: watcher.onPods, onStart: watcher.onStart, watcher };
}

export type Rerun = (options: RerunOptions) => Promise<ScenarioResult>;

/** The first view shows at least this much before the failure. */
const leadUs = 1_000_000;

/**
 * Adds a diagnosis to a failed run. Only a failure that repeats can be tested. Without the run's own evidence,
 * gathering it takes one more run.
 */
export async function withDiagnosis(result: ScenarioResult, rerun: Rerun, known?: Evidence): Promise<ScenarioResult> {
  if (result.repeats !== true) return result;
  try {
    const ofLosses = await diagnoseLosses(result, rerun, known);
    const ofHolds = ofLosses?.isCause ? undefined : await diagnoseHolds(result, (holds) => rerun({ holds }));
    const diagnosis = ofHolds ?? ofLosses;
    return { ...result, ...(diagnosis && { diagnosis }) };
  } catch (error) {
    if (!(error instanceof BadInput)) throw error;
    return { ...result, warnings: [...result.warnings, `the search for the cause was cut short: ${error.message}`] };
  }
}

async function diagnoseLosses(result: ScenarioResult, rerun: Rerun, known?: Evidence): Promise<Diagnosis | undefined> {
  if (!result.effects?.some(({ isLoss }) => isLoss)) return undefined;
  const evidence = known ?? (await gather(rerun, {})).evidence;
  const failedAtMs = evidence.originMs + (firstFailureAt(result.expectations) ?? Infinity) * 1000;
  return diagnose(evidence, failedAtMs, async (keeps) => remainingTrouble(result, await rerun({ keeps })));
}

/** Undefined if the rerun counts as a pass. */
function remainingTrouble(first: ScenarioResult, second: ScenarioResult): string | undefined {
  const mainKey = mainFailureOf(first)?.key;
  if (failuresOf(second).some(({ key }) => key === mainKey)) return 'the run still fails';
  // A program that now dies at every start prints no forbidden line either, so a new symptom proves nothing.
  const isNew = ({ kind, subject, minor }: Symptom): boolean =>
    !minor && !first.symptoms.some((each) => each.kind === kind && each.subject === subject);
  // If the expectations held, the symptoms were the failure.
  const other = mainFailureOf(first.passed ? second : { ...second, symptoms: second.symptoms.filter(isNew) });
  return other && `this failure goes away, but ${other.message}`;
}

/** If the seed doesn't repeat, the result is the recorded run's, so that the page agrees with itself. */
export async function withRecording(
  first: ScenarioResult,
  rerun: Rerun,
  hasPayloads: boolean,
): Promise<ScenarioResult> {
  if (first.output === undefined) return first;
  let log!: PodLog;
  const { result: second, evidence } = await gather(
    rerun,
    watching({
      onPods: (source) => void (log = recordPods(source, hasPayloads)),
      onStart: async ({ nowMs }) => void (log.failedAtMs = nowMs() + (troubleAt(first) ?? Infinity) * 1000),
    }),
  );
  if (second.trace === first.trace) return { ...first, recording: recordingOf(first, log, evidence) };
  if (second.passed !== first.passed)
    return {
      ...first,
      warnings: [...first.warnings, 'the page has no debugger, because another run of this seed ended otherwise'],
    };
  const warnings = [...first.warnings, 'this seed does not repeat exactly, so the page shows another run of it'];
  return { ...second, warnings, recording: recordingOf(second, log, evidence) };
}

export async function gather(
  rerun: Rerun,
  options: RerunOptions,
): Promise<{ result: ScenarioResult; evidence: Evidence }> {
  let evidence!: Evidence;
  const result = await rerun({ ...options, onEvidence: (found) => void (evidence = found) });
  return { result, evidence };
}

/** When the first forbidden line was printed, or else the first exception or other symptom showed. */
const troubleAt = ({ expectations, symptoms }: ScenarioResult): number | undefined =>
  firstFailureAt(expectations) ?? (symptoms.find(({ kind }) => kind === 'exception') ?? symptoms[0])?.at;

function recordingOf(result: ScenarioResult, log: PodLog, { originMs, strikes }: Evidence): Recording {
  const usOf = (seconds: number): number => Math.round(originMs * 1e3 + seconds * 1e6);
  const at = troubleAt(result);
  const failure = result.expectations.find((each) => !each.passed && each.at === at);
  const nearUs = Math.min(usOf(at ?? Infinity), Math.round(log.nowMs() * 1000));
  const line = log.events.findIndex(
    ({ group, atUs, text }) =>
      group === 'output' && Math.abs(atUs - nearUs) <= 1 && text !== '' && failure?.actual.includes(text.slice(0, 100)),
  );
  const { atUs = nearUs, lane } = log.events[line] ?? {};
  const faults = strikes.map((strike) => spanOf(strike, log));
  const lastFaultUs = faults.findLast(({ fromUs }) => fromUs <= atUs)?.fromUs ?? atUs;
  const causeUs = Math.min(lastFaultUs, usOf(result.diagnosis?.at ?? Infinity));
  const oracle = result.passed ? 'symptom' : 'failure';
  const verdict = {
    oracle,
    claim: failure?.actual ?? '',
    message: '',
    atUs,
    event: 0,
    peers: lane === undefined ? [] : [lane],
  };
  // A crash state's failure shows only at the end of its run, long after the cause.
  const crash = log.events.findLastIndex(({ kind }) => kind === 'crash');
  const crashUs = log.events[crash]?.atUs;
  const nearest = line < 0 ? log.events.findLastIndex((event) => event.atUs <= atUs) : line;
  return packPods(log, {
    title: result.name,
    faults,
    verdict: at === undefined && result.passed ? null : verdict,
    pods: {
      originUs: usOf(0),
      homeFromUs: causeUs - leadUs,
      item: nearest,
      ...(crashUs !== undefined && { item: crash, cursorUs: crashUs }),
    },
  });
}

function spanOf({ fault, fromMs, untilMs }: Strike, { lanes, lives }: PodLog): FaultSpan {
  const fromUs = Math.round(fromMs * 1000);
  const untilUs = Math.round(untilMs * 1000);
  const named = [...lanes].flatMap(([pod, lane]) => (fault.target.split(', ').includes(`pod ${pod}`) ? lane : []));
  const isOfPods = /\bpods? /.test(fault.target);
  const onNodes = lives.filter(
    (life) => fault.nodes.includes(life.node) && life.fromUs <= untilUs && life.untilUs >= fromUs - 1,
  );
  const peers = isOfPods ? named : onNodes.map(({ peer }) => peer);
  const network = peers.length === 0 || fault.action === 'isolate' || fault.action === 'degrade';
  return { kind: fault.action, text: faultTitle(fault), fromUs, untilUs, peers, network };
}
