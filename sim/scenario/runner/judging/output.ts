// Keeps what the pods of a cluster print, and which of their containers ran a program.

import type { ContainerFact, PodIdentity } from '../../../../cluster/ports.ts';
import { BadInput } from '../../../world/artefact.ts';
import { scenarioLimits } from '../../limits.ts';
import type { RunOutput } from './line-checks.ts';
import type { LabelledLine, OutputLine, Printer } from '../../file/lines.ts';
import { measuredWorkloadOf } from '../applications.ts';
import type { AnyCluster } from '../any-cluster.ts';
import { displayName } from '../result.ts';
import type { ScenarioResult } from '../result.ts';
import { findPod } from '../select.ts';

export interface OutputRecord {
  /** Oldest first. Their times are the world's, in seconds. */
  readonly lines: readonly LabelledLine[];
  /** Returns a function that ends the subscription. */
  onLine(listener: (line: LabelledLine) => void): () => void;
  /** Whether it holds half of what a run may print. */
  isHalfFull(): boolean;
  /** Ends the record, and counts its times from `originMs`. */
  finish(originMs: number): FinishedOutput;
}

interface FinishedOutput extends RunOutput {
  /** Says which containers ran no program. */
  readonly notes: readonly string[];
}

/** What a line costs besides its text. */
const lineOverheadBytes = 100;
const containersNamedMax = 10;

export function recordOutput(cluster: AnyCluster): OutputRecord {
  const { pods, events, loop } = cluster;
  const lines: LabelledLine[] = [];
  const listeners = new Set<(line: LabelledLine) => void>();
  /** By uid. A pod may print after it has left the API. */
  const printers = new Map<string, Printer>();
  const withoutProgram = new Set<string>();
  let bytes = 0;

  function printerOf(identity: PodIdentity): Printer {
    const { uid, namespace, name } = identity;
    const { metadata } = findPod(cluster.state(), identity) ?? {};
    const labels = metadata?.uid === uid ? metadata.labels : printers.get(uid)?.labels;
    const printer = { namespace, pod: name, labels: labels ?? {} };
    printers.set(uid, printer);
    return printer;
  }

  function noteContainer({ id, pod: identity, name }: ContainerFact): void {
    if (pods.withProgram.has(id)) return void printerOf(identity);
    const pod = findPod(cluster.state(), identity);
    if (pod === null) return;
    const owner = measuredWorkloadOf(cluster.state(), pod)?.metadata.name ?? pod.metadata.ownerReferences?.[0]?.name;
    const title = displayName({ namespace: identity.namespace, name: owner ?? identity.name });
    withoutProgram.add(title === name ? name : `${name} of ${title}`);
  }

  pods.events.on('line', ({ pod, container, node, atMs, text }) => {
    if (bytes > scenarioLimits.outputBytesMax) return;
    bytes += text.length + lineOverheadBytes;
    if (bytes > scenarioLimits.outputBytesMax) {
      const limit = `${scenarioLimits.outputBytesMax / 2 ** 20} MiB`;
      const message = `the pods printed more than ${limit}, ${displayName(pod)} last; print less, or shorten "duration"`;
      loop.spawn(Promise.reject(new BadInput(message)));
      return loop.wake();
    }
    const line = { at: atMs / 1000, ...printerOf(pod), container, node, text };
    lines.push(line);
    for (const listener of listeners) listener(line);
  });
  events.on('containerEnded', (_pod, container) => noteContainer(container));

  return {
    lines,
    onLine(listener) {
      listeners.add(listener);
      return () => void listeners.delete(listener);
    },
    isHalfFull: () => bytes > scenarioLimits.outputBytesMax / 2,
    finish(originMs) {
      for (const container of cluster.hosts.containers()) if (container.state === 'running') noteContainer(container);
      return {
        // Real hosts deliver their lines independently.
        lines: lines
          .map((line) => ({ ...line, at: Math.round(line.at * 1e6 - originMs * 1e3) / 1e6 }))
          .sort((a, b) => a.at - b.at),
        printers: [...printers.values()],
        notes: withoutProgram.size === 0 ? [] : [withoutProgramNote([...withoutProgram].sort())],
      };
    },
  };
}

function withoutProgramNote(names: readonly string[]): string {
  const more = names.length > containersNamedMax ? ` and ${names.length - containersNamedMax} more` : '';
  return `no program ran in these containers, so their code was not tested: ${names.slice(0, containersNamedMax).join(', ')}${more}`;
}

/** The part of the output that a result carries: the end, or the lines around the first failure, and a suite's end. */
export function excerptOf(
  { lines, printers }: RunOutput,
  failedAt: number | undefined,
  faultsAt: readonly number[] = [],
  suite?: { readonly service: string },
): Pick<ScenarioResult, 'output'> {
  if (printers.length === 0) return {};
  const { outputLinesMax, outputLineCharactersMax } = scenarioLimits;
  const failed = lines.findLastIndex(({ at }) => at < (failedAt ?? Infinity)) + 1;
  const end = Math.min(lines.length, Math.max(outputLinesMax, failed + outputLinesMax / 4));
  const ofSuite = new Set(lastLinesOfSuite(lines, suite?.service));
  const chosen = lines.filter((line, index) => (index >= end - outputLinesMax && index < end) || ofSuite.has(line));
  const kept = chosen.map(({ labels: _, ...line }): OutputLine => {
    const isLong = line.text.length > outputLineCharactersMax;
    return isLong ? { ...line, text: `${line.text.slice(0, outputLineCharactersMax)}…` } : line;
  });
  const pods = new Set(printers.map(({ namespace, pod }) => `${namespace}/${pod}`));
  return { output: { pods: [...pods].sort(), lines: kept, linesLeftOut: lines.length - kept.length, faultsAt } };
}

/** The suite's last lines, which say which tests failed. */
export const lastLinesOfSuite = (lines: readonly OutputLine[], service: string | undefined): OutputLine[] =>
  service === undefined
    ? []
    : lines.filter(({ container }) => container === service).slice(-scenarioLimits.suiteLinesMax);
