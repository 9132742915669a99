// Plays a scenario once, on a new cluster on a rig's hosts.

import { isReadyNode } from '../../cluster/objects/conditions.ts';
import { resources } from '../../cluster/objects/objects.ts';
import type { KubeEvent, Node } from '../../cluster/objects/types.ts';
import { list } from '../../cluster/state/query.ts';
import type { Change } from '../../cluster/state/types.ts';
import type { Rig } from '../../runtime/rig/types.ts';
import { scenarioLimits } from '../scenario/limits.ts';
import type { Scenario } from '../scenario/file/load.ts';
import type { NamedOutputCheck } from '../scenario/file/output-check.ts';
import { printable } from '../scenario/output/table.ts';
import { unreadyWarnings } from '../scenario/runner/applications.ts';
import { retrying } from '../scenario/runner/manifests/apply.ts';
import { play } from '../scenario/runner/play.ts';
import { displayName, toSeconds } from '../scenario/runner/result.ts';
import type { OutputLine, ScenarioResult } from '../scenario/runner/result.ts';
import type { RunProgress } from '../scenario/runner/run.ts';
import { healFaults, waitUntil } from '../scenario/runner/setup.ts';
import { allFaults, unstruckFaults } from './all-faults.ts';
import { attachToCluster } from './cluster.ts';
import type { RealCluster } from './cluster.ts';
import { watchCrashes } from './crashes.ts';
import { kindsOf } from './manifests.ts';
import { pullWarnings } from './missing-images.ts';
import { privilegePolicy } from './privileges.ts';
import { createTimeline } from './timeline.ts';
import type { TimelineEntry } from './timeline.ts';

export interface RealRunOptions {
  readonly seed: number;
  readonly outputChecks: readonly NamedOutputCheck[];
  readonly allowsPrivileged: boolean;
  readonly notes: readonly string[];
  readonly signal: AbortSignal;
  onProgress(progress: RunProgress): void;
  /** Gets a sentence for each application that is slow to start, or keeps crashing. */
  onWaiting?(reasons: readonly string[]): void;
  /** If so, the faults are healed, because nothing could end them later. */
  isKept?(result: ScenarioResult): boolean;
  /** Gets the Events and the last output of a run that ends without a result. */
  onError?(timeline: readonly string[]): void;
}

export interface RealRun {
  readonly result: ScenarioResult;
  /** All that the pods printed. */
  readonly lines: readonly OutputLine[];
  /** Names the faults that hit nothing. */
  readonly unstruck: readonly string[];
}

const progressMs = 1_000;
const waitingMs = 30_000;

export async function runOnRig(rig: Rig, scenario: Scenario, options: RealRunOptions): Promise<RealRun> {
  const { seed, signal } = options;
  const timeline = createTimeline(
    () => cluster.nowMs(),
    (note) => cluster.notes.add(note),
  );
  const cluster: RealCluster = attachToCluster(rig, await rig.startCluster(), {
    spec: { ...scenario, seed },
    durationMs: scenario.durationMs,
    kinds: kindsOf(scenario),
    onHostEvent: (text) => timeline.add('HOST', text),
  });
  cluster.events.on('commit', (changes) => changes.flatMap(eventText).forEach((text) => timeline.add('EVENT', text)));
  cluster.events.on('step', (text) => timeline.add('STEP', text));
  const failedPulls = new Set<string>();
  cluster.events.on('commit', (changes) => changes.flatMap(pullWarnings).forEach((text) => failedPulls.add(text)));
  const lastLines: TimelineEntry[] = [];
  cluster.pods.events.on('line', ({ atMs, pod, text }) => {
    const line = { atMs, source: displayName(pod), text: text.slice(0, scenarioLimits.outputLineCharactersMax) };
    if (lastLines.push(line) > scenarioLimits.outputLinesMax) lastLines.shift();
  });
  let originMs: number | null = null;
  let lines: readonly OutputLine[] = [];
  let incomplete: readonly string[] = [];
  let unstruck: readonly string[] = [];
  const crashes = watchCrashes(cluster, (text) => options.onWaiting?.([text]));
  let heal = (): void => {};

  function reportWaiting(): void {
    if (originMs !== null) return;
    const unready = unreadyWarnings(cluster, `after ${Math.round(cluster.nowMs() / 1000)} s`);
    options.onWaiting?.([...unready, ...failedPulls]);
    cluster.after(waitingMs, reportWaiting);
  }

  /** A step may still supply what an application lacks. */
  function requireNone([crash]: readonly string[]): void {
    if (crash !== undefined && scenario.changes.length === 0)
      throw new Error(`an application never started: ${printable(crash)}`);
  }

  async function playAll(): Promise<Omit<ScenarioResult, 'trace'>> {
    await untilFormed(cluster);
    for (const object of options.allowsPrivileged ? [] : privilegePolicy)
      await retrying(cluster, () => cluster.client.apply(object));
    for (const note of options.notes) cluster.notes.add(note);
    cluster.after(waitingMs, reportWaiting);
    return play(cluster, scenario, {
      outputChecks: options.outputChecks,
      onReady() {
        requireNone(crashes.ofUnreadyPods());
        originMs = cluster.nowMs();
        cluster.loop.startSchedule();
      },
      onPlayed(given, struck) {
        heal = given;
        unstruck = unstruckFaults(scenario, struck);
      },
      endOutput: async () => void (incomplete = await cluster.endOutput()),
      onOutput: (all) => void (lines = all),
    });
  }

  (function tick(): void {
    const elapsedMs = originMs === null ? null : cluster.nowMs() - originMs;
    options.onProgress({ elapsedMs, pods: list(cluster.state(), resources.pods).length });
    if (originMs === null) requireNone(crashes.ofUnstartablePods());
    cluster.after(progressMs, tick);
  })();
  const abort = (): void => cluster.loop.spawn(Promise.reject(signal.reason));
  signal.addEventListener('abort', abort);
  try {
    signal.throwIfAborted();
    const played = await Promise.race([playAll(), cluster.loop.failure]);
    const missed = cluster.loop.missedSchedule();
    const hasFaults = allFaults(scenario).length > 0;
    const doubts = [
      ...(rig.ranOutOfMemory() ? ['this computer had too little memory for the hosts'] : []),
      ...(hasFaults && played.passed && played.faults.length === 0 ? ['none of its faults struck'] : []),
      ...incomplete.map((node) => `some output of the pods on ${node} could not be copied`),
      ...(missed === undefined ? [] : [`this computer was too busy to keep the schedule: ${missed}`]),
    ];
    const events = timeline.entries.map(({ atMs, ...rest }) => ({ at: toSeconds(atMs - (originMs ?? 0)), ...rest }));
    const warnings = [
      ...played.warnings,
      ...failedPulls,
      ...doubts.map((doubt) => `this run doesn't count, because ${doubt}`),
    ];
    const result = { ...played, warnings, real: { doubts, events }, trace: '' };
    if (options.isKept?.(result)) await Promise.race([healAll(cluster, heal), cluster.loop.failure]);
    return { lines, result, unstruck };
  } catch (error) {
    const all = [...timeline.entries, ...lastLines].sort((a, b) => a.atMs - b.atMs);
    options.onError?.(
      all.map(({ atMs, source, text }) => `${toSeconds(atMs - (originMs ?? 0))} s  ${source}  ${text}`),
    );
    throw error;
  } finally {
    signal.removeEventListener('abort', abort);
    cluster.close();
  }
}

/** A simulated cluster begins with all its voters, whereas a real one promotes them after they have joined. */
async function untilFormed(cluster: RealCluster): Promise<void> {
  const { nodes, voters } = cluster.spec;
  function obstacle(): string | null {
    const leader = cluster.leader();
    if (leader === undefined || !cluster.isMirrored()) return 'it has no leader that answers';
    const ready = list<Node>(cluster.state(), resources.nodes).filter(isReadyNode);
    const missing = nodes.find(({ name }) => !ready.some(({ metadata }) => metadata.name === name));
    if (missing !== undefined) return `${missing.name} is not ready`;
    return leader.voters.length < voters.length ? `only ${leader.voters.length} nodes vote` : null;
  }
  await waitUntil(cluster, () => obstacle() === null);
  if (obstacle() !== null) throw new Error(`the cluster did not form: ${obstacle()}`);
}

async function healAll(cluster: RealCluster, heal: () => void): Promise<void> {
  const drained = [...cluster.draining.keys()];
  const isCordoned = ({ metadata, spec }: Node): boolean => drained.includes(metadata.name) && !!spec?.unschedulable;
  await healFaults(cluster, heal);
  await waitUntil(cluster, () => cluster.leader() !== undefined);
  await waitUntil(cluster, () => !list<Node>(cluster.state(), resources.nodes).some(isCordoned));
}

function eventText({ type, object }: Change): string[] {
  if (object.kind !== 'Event' || type === 'DELETED') return [];
  const { involvedObject: about, reason, message } = object as KubeEvent;
  const name = displayName({ namespace: about.namespace || 'default', name: about.name ?? '' });
  return [`${about.kind} ${name}: ${reason}: ${message}`];
}
