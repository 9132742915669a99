// `shoal compose logs`: the logs of a project's containers, ended ones included, each line under its service's name.

import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { styleText } from 'node:util';
import { isReplaced } from '../../../cluster/objects/records/applications/outages.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import { ApiError } from '../../../sdk/client.ts';
import { lastLines } from '../../admin/compose/log-tail.ts';
import { allLines, logOf, mergeLogs } from '../../admin/compose/merge-logs.ts';
import type { Log } from '../../admin/compose/merge-logs.ts';
import { findProject, servicesOf } from '../../admin/compose/project.ts';
import type { LiveProject, LiveService, ProjectFlags } from '../../admin/compose/project.ts';
import { readLines, sourcesOf } from '../../admin/compose/runs.ts';
import type { LineRange, LogLine, LogSource } from '../../admin/compose/runs.ts';
import { mayRun } from '../../admin/deploy/live/stop.ts';
import { createLimiter } from '../../client/at-once.ts';
import type { Limiter } from '../../client/at-once.ts';
import { computer } from '../../client/computer.ts';
import { messageOf } from '../../../cluster/error-message.ts';

export interface LogsFlags extends ProjectFlags {
  readonly follow?: boolean;
  /** -1 for all lines. */
  readonly tail?: number;
  /** In milliseconds since the epoch. */
  readonly since?: number;
  readonly until?: number;
  readonly timestamps?: boolean;
  readonly logPrefix: boolean;
  readonly color: boolean;
  readonly index?: number;
}

/** How far one container's log has been read. */
interface Cursor {
  source: LogSource;
  readonly replica: number;
  readonly prefix: string;
  /** `failed` is tried again, but not reported again. */
  phase: 'idle' | 'open' | 'failed' | 'complete';
  lastTime: string;
}

const pollMs = 1000;
/** A container's first line can be a little older than the start that its engine reports. */
const startSlackMs = 5000;
/** A quarter of the logs that a peer serves at once. */
const tailsAtOnceMax = 64;
const smallLogBytesMax = 128 * 1024;
const colors = ['cyan', 'yellow', 'green', 'magenta', 'blue'] as const;

export async function logs(names: readonly string[], flags: LogsFlags): Promise<void> {
  const project = await findProject(flags),
    cursors = new Map<string, Cursor>(),
    unreached = new Set<string>();
  let services = await servicesOf(project, names);
  const width = Math.max(0, ...services.map(({ name }) => name.length + 2));
  computer().process.stdout.on('error', () => computer().process.exit());

  function failed(node: string, error: Error): void {
    if (!unreached.has(node)) computer().console.error(`the lines from node ${node} are missing: ${error.message}`);
    unreached.add(node);
    const isInUse = services.some(({ pods }) => pods.some((pod) => pod.spec.nodeName === node && isServing(pod)));
    if (isInUse) computer().process.exitCode = 1;
  }

  function cursorsOf(service: LiveService, sources: readonly LogSource[]): Cursor[] {
    const own = sources.filter((source) => source.service === service.label),
      replicas = replicaNumbers(service, own);
    const all = own.map((source): Cursor => {
      const replica = replicas.get(source.pod) ?? 1;
      const color = flags.color ? colors[(services.indexOf(service) + replica - 1) % colors.length] : undefined;
      const label = `${`${service.name}-${replica}`.padEnd(width)}  | `;
      const prefix = flags.logPrefix ? styleText(color ?? [], label) : '';
      const cursor = cursors.get(source.id) ?? { source, replica, prefix, phase: 'idle', lastTime: '' };
      cursors.set(source.id, Object.assign(cursor, { source }));
      return cursor;
    });
    return all.filter(({ replica }) => (flags.index ?? replica) === replica);
  }

  let sources = await sourcesOf(project, services, flags.since, failed);
  const limit = createLimiter(tailsAtOnceMax);
  const begun = services.map((service) => {
    const own = cursorsOf(service, sources);
    return {
      service,
      own,
      soFar:
        flags.tail === undefined || flags.tail < 0
          ? wholeLogs(project, own, flags)
          : tailsOf(project, own, flags, limit),
    };
  });
  for (const { service, own, soFar } of begun) {
    if (own.length === 0 && service.pods.length === 0)
      computer().console.error(`${service.name} has no container, and so no log`);
    await print(mergeLogs(await soFar));
  }

  if (flags.follow !== true) return;
  for (;;) {
    const isOver =
      services.every(({ pods }) => pods.length > 0 && pods.every(hasEnded)) || Date.now() > (flags.until ?? Infinity);
    for (const cursor of services.flatMap((service) => cursorsOf(service, sources))) {
      if (cursor.phase === 'open' || cursor.phase === 'complete') continue;
      const printed = print(read(project, cursor, flags, { follow: flags.until === undefined }));
      if (cursor.source.endedAtMs !== undefined) await printed;
    }
    if (isOver) return;
    await sleep(pollMs);
    try {
      services = await servicesOf(project, names);
      sources = await sourcesOf(project, services, flags.since, failed);
    } catch (error) {
      if (error instanceof ApiError && (error.code === 401 || error.code === 403)) throw error;
    }
  }
}

/** A pod that is being deleted also ends, but another may take its place. */
const hasEnded = (pod: Pod): boolean => !mayRun(pod) && pod.metadata.deletionTimestamp === undefined;
const isServing = (pod: Pod): boolean => pod.metadata.deletionTimestamp === undefined && !isReplaced(pod);

/** Earlier pods share the numbers of today's in turn, so a service of one replica is always number 1. */
function replicaNumbers({ pods }: LiveService, sources: readonly LogSource[]): Map<string, number> {
  const current = pods.filter(isServing).map(({ metadata }) => metadata.name);
  const names = new Set([...current, ...sources.map(({ pod }) => pod)]);
  return new Map([...names].map((name, index) => [name, (index % Math.max(1, current.length)) + 1]));
}

function wholeLogs(project: LiveProject, cursors: readonly Cursor[], flags: LogsFlags): Log[] {
  for (const cursor of cursors) if (cursor.source.lines === 0) cursor.phase = 'complete';
  return cursors
    .filter(({ phase }) => phase !== 'complete')
    .map((cursor) => ({
      from: new Date(Math.max(0, cursor.source.startedAtMs - startSlackMs)).toISOString(),
      isSmall: (cursor.source.bytes ?? Infinity) <= smallLogBytesMax,
      read: () => read(project, cursor, flags, {}),
    }));
}

/** A log for each replica, with its last lines. */
function tailsOf(project: LiveProject, cursors: readonly Cursor[], flags: LogsFlags, limit: Limiter): Promise<Log[]> {
  const { tail = 0 } = flags;
  // Even for no lines it reads one, which says where following begins.
  const readTail = ({ cursor }: { cursor: Cursor }): Promise<LogLine[]> =>
    limit(() => allLines(read(project, cursor, flags, { tail: Math.max(1, tail) })));
  async function tailOf(ofReplica: readonly Cursor[]): Promise<Log> {
    const runs = ofReplica.map((cursor) => ({ ...cursor.source, cursor }));
    const lines = await lastLines(runs, tail, readTail);
    for (const cursor of ofReplica)
      if (cursor.phase === 'idle' && cursor.source.endedAtMs !== undefined) cursor.phase = 'complete';
    return logOf(lines);
  }
  return Promise.all([...Map.groupBy(cursors, ({ replica }) => replica).values()].map(tailOf));
}

/** The lines that are new to the cursor, as they are to be printed. */
async function* read(
  project: LiveProject,
  cursor: Cursor,
  flags: LogsFlags,
  range: LineRange,
): AsyncGenerator<LogLine[]> {
  const { source, prefix, phase, lastTime } = cursor,
    { since = 0, until = Infinity } = flags;
  const sinceMs = lastTime === '' ? flags.since : Date.parse(lastTime) - startSlackMs;
  cursor.phase = 'open';
  try {
    for await (const batch of readLines(project, source, { ...range, sinceMs })) {
      const lines = batch.filter(
        ({ time }) => time > lastTime && Date.parse(time) >= since && Date.parse(time) <= until,
      );
      for (const { time } of lines) if (time > cursor.lastTime) cursor.lastTime = time;
      yield lines.map(({ time, text }) => ({ time, text: `${prefix}${flags.timestamps ? `${time} ` : ''}${text}\n` }));
    }
    cursor.phase = source.endedAtMs === undefined ? 'idle' : 'complete';
  } catch (error) {
    if (phase !== 'failed') computer().console.error(`can't read the log of ${source.pod}: ${messageOf(error)}`);
    cursor.phase = 'failed';
    computer().process.exitCode = 1;
  }
}

async function print(batches: AsyncIterable<readonly LogLine[]>): Promise<void> {
  for await (const lines of batches)
    if (!computer().process.stdout.write(lines.map(({ text }) => text).join('')))
      await once(computer().process.stdout, 'drain');
}
