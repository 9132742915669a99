// Prints the figures of the benchmark `large-volumes`, and judges how they grow with the data.

import { printTable } from '../../figures.ts';
import type { Figures } from './measure.ts';
import { steps } from './steps.ts';

export interface Run {
  readonly megabytes: number;
  /** By step. */
  readonly figures: Map<string, Figures>;
}

const slackMs = 2_000;
const seconds = (ms: number): string => (ms / 1000).toFixed(1);
const inMegabytes = (bytes: number): string => (bytes / 1e6).toFixed(0);

export function printRun({ megabytes, figures }: Run): void {
  const rows = [...figures].map(([name, each]) => [
    each.hasFailed ? `${name} (FAILED)` : name,
    ...[each.ms, each.outageMs].map(seconds),
    ...[each.extraDiskBytes, each.sentBytes, each.peerBytes].map(inMegabytes),
    each.load.toFixed(1),
  ]);
  const columns = ['step', 'time (s)', 'outage (s)', 'extra disk (MB)', 'sent (MB)', 'peer (MB)', 'load'];
  printTable(`${megabytes} MB of photos`, columns, rows);
}

/** `runs` are in the order of their sizes. One without photos is only the yardstick for growing the cluster. */
export function* excessiveGrowth(runs: readonly Run[]): Generator<string> {
  const bareMs = runs.find(({ megabytes }) => megabytes === 0)?.figures.get('grow').outageMs ?? Infinity;
  const filled = runs.filter(({ megabytes }) => megabytes > 0);
  for (const [index, run] of filled.entries()) {
    if (run.figures.get('grow').outageMs > bareMs + slackMs)
      yield `grow, at ${run.megabytes} MB: the outage is over 2 s longer than with the database alone`;
    if (index > 0) yield* compare(filled[index - 1], run);
  }
}

function* compare(small: Run, large: Run): Generator<string> {
  for (const [name, after] of large.figures) {
    const before = small.figures.get(name);
    const subject = `${name}, from ${small.megabytes} to ${large.megabytes} MB`;
    if (!steps[name].readsAllData && after.outageMs > 1.5 * before.outageMs + slackMs)
      yield `${subject}: the outage grows by more than a half plus 2 s`;
    if (after.ms / before.ms > (1.2 * large.megabytes) / small.megabytes)
      yield `${subject}: the time grows faster than the data`;
    if (after.peerBytes > 1.2 * before.peerBytes) yield `${subject}: the peers' memory grows by more than a fifth`;
  }
}
