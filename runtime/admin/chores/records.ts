// Reads and ends the records of unfinished chores, and works out what they remember.

import { createHash } from 'node:crypto';
import { addLimits } from '../../../cluster/limits/add.ts';
import { choresPath } from '../../../cluster/objects/records/nodes/chores.ts';
import type { ChoreRecord, ChoreSpec, ListedChore, Served } from '../../../cluster/objects/records/nodes/chores.ts';
import { shellWord } from '../../../cluster/shell-word.ts';
import type { Client } from '../../../sdk/client.ts';
import type { Baseline } from './applications.ts';

export type ChoreTarget = Pick<ChoreSpec, 'kind' | 'nodes'>;

/** The same command on the same nodes has the same record, whatever its flags. */
export const choreNameOf = ({ kind, nodes }: ChoreTarget): string =>
  `${kind}-${createHash('sha256').update(nodes.toSorted().join()).digest('hex').slice(0, 6)}`;

export async function listChores(api: Client): Promise<readonly ListedChore[]> {
  return (await api.request<{ items: ListedChore[] }>('GET', choresPath)).items;
}

export async function endAttempt(
  api: Client,
  name: string,
  holder: string,
  event: 'succeeded' | 'failed' | 'displaced' | 'cancelled',
): Promise<void> {
  await api.request('POST', `${choresPath}/${name}`, { event, holder });
}

/** Naming only some of the machines, or more of them, still repeats a chore. */
export const isRepeatOf = ({ kind, nodes }: ChoreTarget, { spec }: ChoreRecord): boolean =>
  spec.kind === kind && spec.nodes.some((node) => nodes.includes(node));

export const servedBefore = ({ spec }: ChoreRecord): Baseline =>
  new Map(spec.served.map((each) => [each.subject, each]));

/** Each application counts with the most ready pods that it has had. */
export function bestOf(baselines: readonly Baseline[]): Baseline {
  return new Map(baselines.flatMap((baseline) => [...baseline]).toSorted(([, a], [, b]) => a.ready - b.ready));
}

/** As many of the applications as fit into a record. */
export function fittingRecord(served: readonly Served[]): Served[] {
  let bytes = 0;
  return served.filter((each) => {
    bytes += JSON.stringify(each).length + 1;
    return bytes <= addLimits.recordBytesMax / 2;
  });
}

/** A command line for the record. It appears in the status and in notifications, so pass no flag that may hold a secret. */
export function commandLine(
  words: readonly string[],
  flags: Readonly<Record<string, string | boolean | undefined>>,
): string {
  const given = Object.entries(flags).flatMap(([flag, value]) => {
    if (typeof value === 'string') return [flag, value];
    return value === true ? [flag] : [];
  });
  return ['shoal', ...words, ...given].map(shellWord).join(' ');
}
