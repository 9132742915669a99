// Finds the containers that a project's services have had, and reads their logs line by line.

import { json } from 'node:stream/consumers';
import { keptLogsPath } from '../../../cluster/protocol/kept-logs.ts';
import type { ProjectHistory, Run } from '../../../cluster/protocol/kept-logs.ts';
import { ApiError } from '../../../sdk/client.ts';
import { computer } from '../../client/computer.ts';
import type { Response } from '../../client/exchange.ts';
import { openStream } from '../../client/transport.ts';
import { mayRun } from '../deploy/live/stop.ts';
import { containerOf } from './project.ts';
import type { LiveProject, LiveService } from './project.ts';
import { brokenLogMarker } from '../../../cluster/protocol/request.ts';

export interface LogSource extends Run {
  /** With the start of a query. */
  readonly path: string;
}

export interface LogLine {
  /** RFC 3339 with nine decimals, so that it sorts as text. */
  readonly time: string;
  readonly text: string;
}

export interface LineRange {
  readonly sinceMs?: number | undefined;
  readonly tail?: number | undefined;
  readonly follow?: boolean;
}

/** A longer line comes in parts. */
const lineCharsMax = 2 ** 20;
const nodesAtOnce = 16,
  connectMs = 5000;

/** The project's kept runs and logs. Null if the cluster keeps none yet, or the user may not read it. */
export const historyOf = ({ client, namespace }: LiveProject): Promise<ProjectHistory | null> =>
  client.request<ProjectHistory>('GET', keptLogsPath(namespace)).catch((error: unknown) => {
    if (error instanceof ApiError && [403, 404].includes(error.code)) return null;
    throw error;
  });

/** The earliest first. `failed` hears of each node that can't be asked. */
export async function sourcesOf(
  project: LiveProject,
  services: readonly LiveService[],
  sinceMs: number | undefined,
  failed: (node: string, error: Error) => void,
): Promise<LogSource[]> {
  const history = await historyOf(project);
  if (history === null) return services.flatMap(currentSources);
  const nodes = history.nodes.values(),
    sources: LogSource[] = [];
  async function ask(): Promise<void> {
    for (const node of nodes) {
      const path = `${keptLogsPath(project.namespace)}?node=${node}`;
      try {
        const runs = (await json(await open(project, path, { sinceMs }))) as Run[];
        sources.push(...runs.map((run) => ({ ...run, id: `${node}/${run.id}`, path: `${path}&run=${run.id}` })));
      } catch (error) {
        failed(node, error as Error);
      }
    }
  }
  await Promise.all(Array.from({ length: nodesAtOnce }, ask));
  return sources.sort((a, b) => a.startedAtMs - b.startedAtMs);
}

function currentSources({ label, pods }: LiveService): LogSource[] {
  return pods.flatMap((each) => {
    const { state, lastState } = each.status?.containerStatuses?.[0] ?? {},
      { namespace, pod, container } = containerOf(each);
    if (!(state?.running ?? state?.terminated ?? lastState?.terminated)) return [];
    const path = `/api/v1/namespaces/${namespace}/pods/${pod}/log?container=${container}&timestamps=true`;
    return {
      id: each.metadata.uid,
      service: label,
      pod,
      path,
      startedAtMs: 0,
      ...(!mayRun(each) && { endedAtMs: computer().wallMs() }),
    };
  });
}

/** Yields the lines of each chunk. */
export async function* readLines(project: LiveProject, source: LogSource, range: LineRange): AsyncGenerator<LogLine[]> {
  let rest = '',
    time = '';
  function parse(line: string): LogLine {
    // containerd writes its host's local time.
    const [stamp = '', seconds, decimals = '', zone] = /^([\dT:-]{19})(?:\.(\d+))?(Z|[+-][\d:]{5}) /.exec(line) ?? [];
    const date: string | null = new Date(`${seconds}${zone}`).toJSON();
    if (date !== null) time = `${date.slice(0, 19)}.${decimals.padEnd(9, '0')}Z`;
    return { time, text: line.slice(stamp.length) };
  }
  for await (const chunk of (await open(project, source.path, range)).setEncoding('utf8')) {
    const lines = `${rest}${chunk}`.split('\n');
    rest = (lines.at(-1) ?? '').length > lineCharsMax ? '' : (lines.pop() ?? '');
    const notice = lines.find((line) => line.startsWith(brokenLogMarker));
    yield lines.filter((line) => line !== notice).map(parse);
    if (notice !== undefined) throw new Error(notice.slice('shoal: '.length));
  }
  if (rest !== '') yield [parse(rest)];
}

async function open({ endpoint }: LiveProject, path: string, { sinceMs, tail, follow }: LineRange): Promise<Response> {
  const query = new URLSearchParams({
    follow: `${follow === true}`,
    ...(sinceMs !== undefined && { sinceTime: new Date(sinceMs).toISOString().replace(/\.\d+/, '') }),
    ...(tail !== undefined && { tailLines: `${tail}` }),
  });
  // Time out only while connecting. When a log is followed, the server sends nothing until the first line is logged.
  const response = await openStream(endpoint, `${path}&${query}`, { connectMs, silenceMs: 0, isShared: true });
  if (response.statusCode === 200) return response;
  throw new Error(((await json(response)) as { message: string }).message);
}
