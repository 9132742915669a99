// Replays a seed up to a given time, to look into one pod there: its files, a command's output, or its program in a debugger.

import type { Pod } from '../../../cluster/objects/types.ts';
import type { StartedProgram } from '../../programs/kernel/activity.ts';
import { BadInput } from '../../world/artefact.ts';
import { scenarioLimits } from '../limits.ts';
import { podMatcher } from '../file/lines.ts';
import type { Scenario } from '../file/load.ts';
import { parsePodTarget } from '../file/pod-target.ts';
import type { Cluster } from './simulated/cluster.ts';
import { containerOf } from './last-commands.ts';
import { displayName } from './result.ts';
import type { ScenarioResult } from './result.ts';
import { runLoaded } from './run.ts';
import { copyOut, requireEmptyFolder } from './explain/copy-out.ts';

export interface Place {
  readonly seed: number | undefined;
  /** A name or a label selector, as in a scenario. */
  readonly pod: string;
  readonly container?: string | undefined;
}

export interface Stop extends Place {
  readonly atMs: number;
  /** May be empty. */
  readonly command: readonly string[];
  readonly copyTo?: string | undefined;
  /** Gets the command's lines. */
  print(line: string): void;
}

export interface Visit {
  readonly pod: string;
  readonly exitCode: number;
  readonly copiedFiles: number | undefined;
}

/** So that all that happens at the given time itself is done. */
const lagMs = 0.001;
const namesListedMax = 20;

export async function stopAndVisit(scenario: Scenario, stop: Stop): Promise<Visit> {
  checkTime(scenario, stop.atMs);
  if (stop.copyTo !== undefined) requireEmptyFolder(stop.copyTo);
  const programs = trackPrograms(stop);
  const ended = new AbortController();
  let visit!: Visit;

  async function onStart(cluster: Cluster): Promise<void> {
    await cluster.sleep(stop.atMs + lagMs);
    cluster.events.emit('halt');
    const program = programs.find();
    const exitCode = stop.command.length === 0 ? 0 : await runCommand(cluster, program, stop);
    // A Linux container hands over the changed pages of mapped files only as it ends.
    for (const { id, pod } of cluster.hosts.containers(program.node))
      if (pod.uid === program.pod.metadata.uid) cluster.hosts.killContainer(program.node, id);
    const copiedFiles = stop.copyTo === undefined ? undefined : copyOut(program.mounts, stop.copyTo);
    visit = { pod: displayName(program.pod.metadata), exitCode, copiedFiles };
    ended.abort();
  }

  const options = { seed: stop.seed, signal: ended.signal, onCluster: programs.watch, onStart };
  // The check of recovery and the last commands would heal the faults, and those would mix their output with this one's.
  const expect = scenario.expect.filter(({ command }) => command === undefined);
  await runLoaded({ ...scenario, expect, waive: ['recovery'] }, options).catch((error: unknown) => {
    if (error !== ended.signal.reason) throw error;
  });
  return visit;
}

async function runCommand(
  cluster: Cluster,
  { pod, container }: StartedProgram,
  { command, print }: Stop,
): Promise<number> {
  const refusal = (why: string): Error =>
    new BadInput(`cannot run ${command[0]} in pod ${displayName(pod.metadata)}: ${why}`);
  if (cluster.pods.isPaused(pod.metadata.uid)) throw refusal('it is paused at that time');
  cluster.pods.events.on('line', ({ isFromExec, text }) => isFromExec && print(text));
  const outcome = await cluster.hosts.exec(pod, container, command, scenarioLimits.lastCommandMs);
  if (typeof outcome === 'string') throw refusal(outcome);
  return outcome;
}

/** Each start of the pod's program waits for a debugger. With `fromMs`, none does before that time. */
export async function runDebugged(
  scenario: Scenario,
  place: Place & { readonly port: number; readonly fromMs: number | undefined },
): Promise<ScenarioResult> {
  const { seed, port, fromMs } = place;
  checkTime(scenario, fromMs ?? 0);
  const programs = trackPrograms(place);
  const isDue = new Int32Array(new SharedArrayBuffer(4)).fill(Number(fromMs === undefined));
  let isFound = false;
  const result = await runLoaded(scenario, {
    seed,
    onCluster: programs.watch,
    debuggingOf(pod, container) {
      if (!programs.isWanted(pod, container)) return undefined;
      isFound = true;
      return { port, isDue };
    },
    onStart: async ({ after }) => after(fromMs ?? 0, () => void Atomics.store(isDue, 0, 1)),
  });
  if (isFound) return result;
  throw new BadInput(
    `pod ${displayName(programs.find().pod.metadata)} runs no JavaScript "program", so it has no debugger`,
  );
}

function checkTime({ durationMs, runsPrograms }: Scenario, atMs: number): void {
  if (!runsPrograms) throw new BadInput('this scenario runs no program; name one in "images", or pass --run-images');
  if (atMs > durationMs)
    throw new BadInput(`cannot stop at ${atMs / 1000} s: the scenario ends at ${durationMs / 1000} s`);
}

interface Programs {
  watch(cluster: Cluster): void;
  isWanted(pod: Pod, container: string): boolean;
  /** The one that started last, whether or not it still runs. */
  find(): StartedProgram;
}

function trackPrograms({ pod: wanted, container }: Place): Programs {
  if (parsePodTarget(`pod ${wanted}`) === null)
    throw new BadInput(`"${wanted}" is neither a pod's name nor a label selector`);
  const matches = podMatcher(wanted);
  const seen = new Set<string>();
  let last: StartedProgram | undefined;

  function isWanted(pod: Pod, name: string): boolean {
    const { namespace = '', labels = {} } = pod.metadata;
    return matches({ namespace, pod: pod.metadata.name, labels }) && name === (container ?? containerOf(pod));
  }

  return {
    isWanted,
    watch({ events }) {
      events.on('activity', (activity) => {
        if (activity.kind !== 'start') return;
        const { program } = activity;
        if (isWanted(program.pod, program.container)) last = program;
        if (seen.size < namesListedMax)
          seen.add(`${displayName(program.pod.metadata)} (container ${program.container})`);
      });
    },
    find() {
      if (last !== undefined) return last;
      const which = container === undefined ? '' : `the container ${container} of `;
      throw new BadInput(`no program has run in ${which}pod ${wanted}; there are: ${[...seen].join(', ') || 'none'}`);
    },
  };
}
