// Reads the events of nodes that Slurm's `sacctmgr show event` prints, and replays them on a cluster.

import { parseRows } from '../../../scenario/csv/read.ts';
import type { Row } from '../../../scenario/csv/read.ts';
import type { ScenarioNode } from '../../../scenario/file/nodes.ts';
import type { SacctmgrSource } from '../../model/csv-source.ts';
import type { Drain } from '../../model/types.ts';
import { Remarks } from '../remarks.ts';
import type { LogFiles } from './job-log.ts';
import { dateIn, isCutOff, wholeValue } from './slurm-cells.ts';
import { slurmTableAsCsv } from './slurm-table.ts';

export interface NodeEvent extends Drain {
  /** Otherwise the node is drained: its jobs go on, but it takes no new ones. */
  readonly isDown: boolean;
}

export function readSacctmgr(source: SacctmgrSource, files: LogFiles): readonly NodeEvent[] {
  const { file } = source;
  const remarks = new Remarks();
  const format = {
    columns: ['NodeName', 'TimeStart', 'TimeEnd', 'State'],
    advice: () => 'export the events with: sacctmgr -P show event Start=DATE',
    read: (row: Row) => eventOf(row, source, remarks),
  };
  const events = files.readLines<NodeEvent>(
    file,
    (text, keep) => parseRows(file, slurmTableAsCsv(text, format.columns, keep), format, keep),
    'always',
  );
  remarks.report(file, files);
  return events;
}

function eventOf(row: Row, { origin, dates }: SacctmgrSource, remarks: Remarks): NodeEvent | string {
  const node = row.text('NodeName');
  if (node === '') return 'an event of the whole cluster';
  if (isCutOff(node)) row.refuse('NodeName', wholeValue);
  const state = row.text('State').toUpperCase();
  const isDown = state.startsWith('DOWN');
  if (!isDown && !/DRAIN|DRNG|FAIL|MAINT|BOOT|INVAL|FUT|[*$@^]$/.test(state)) return 'the node could still take jobs';
  const startMs = dateIn(row, 'TimeStart', dates);
  if (startMs === undefined) return 'no start time';
  const endMs = dateIn(row, 'TimeEnd', dates) ?? Infinity;
  if (endMs <= origin) return 'it ends before the origin';
  if (endMs === Infinity) remarks.add('the event had not ended, so it lasts for the rest of the run');
  if (endMs <= startMs) remarks.add('the event has no length, so it lasts a second');
  if (!isDown) remarks.add('the node was drained, so it keeps its jobs and takes no new ones');
  return { node, fromMs: startMs - origin, untilMs: Math.max(endMs, startMs + 1000) - origin, isDown };
}

/**
 * Keeps the events of the cluster's nodes. If its nodes don't come from a trace, and none has a name of the log's, the
 * log's nodes stand for its first ones instead.
 */
export function eventsOn(
  events: readonly NodeEvent[],
  nodes: readonly ScenarioNode[],
): { events: NodeEvent[]; areRenamed: boolean } {
  const names = new Set(nodes.map(({ name }) => name));
  const own = events.filter(({ node }) => names.has(node));
  if (own.length > 0 || events.length === 0 || nodes.some(({ group }) => group === 'trace'))
    return { events: own, areRenamed: false };
  const logged = [...new Set(events.map(({ node }) => node))].sort();
  const newNames = new Map(logged.map((name, at) => [name, nodes[at]?.name]));
  const renamed = events.flatMap((event) => {
    const node = newNames.get(event.node);
    return node === undefined ? [] : { ...event, node };
  });
  return { events: renamed, areRenamed: true };
}
