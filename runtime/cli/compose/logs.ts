// `shoal compose logs`: the logs of a project's pods, each line under its service's name.

import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import pc from 'picocolors';
import type { Pod } from '../../../cluster/objects/types.ts';
import { ApiError } from '../../../sdk/client.ts';
import { containerOf, openProject, servicesOf } from '../../admin/compose/project.ts';
import type { LiveProject, ProjectFlags } from '../../admin/compose/project.ts';
import { mayRun } from '../../admin/deploy/stop.ts';
import { openRequest } from '../../client/open-request.ts';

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

/** How far one pod's log has been printed. */
interface Cursor {
  readonly prefix: string;
  isOpen: boolean;
  lastTime: string;
}

const pollMs = 1000;
/** A longer line is printed in parts. */
const lineCharsMax = 2 ** 20;
const colors = [pc.cyan, pc.yellow, pc.green, pc.magenta, pc.blue];

export async function logs(names: readonly string[], flags: LogsFlags): Promise<void> {
  const project = await openProject(flags),
    cursors = new Map<string, Cursor>();
  let services = await servicesOf(project, names),
    count = 0;
  const width = Math.max(0, ...services.map(({ name }) => name.length + 2));
  process.stdout.on('error', () => process.exit());

  for (let isFirst = true; ; isFirst = false) {
    for (const { name, pods } of services) {
      if (isFirst && pods.length === 0) console.error(`${name} has no container, and so no log`);
      for (const [index, pod] of pods.entries()) {
        const { state, lastState } = pod.status?.containerStatuses?.[0] ?? {};
        if ((flags.index ?? index + 1) !== index + 1 || !(state?.running ?? state?.terminated ?? lastState?.terminated))
          continue;
        const known = cursors.get(pod.metadata.uid);
        if (known?.isOpen || (known !== undefined && !mayRun(pod))) continue;
        const paint = (flags.color && known === undefined && colors[count++ % colors.length]) || String;
        const prefix = flags.logPrefix ? paint(`${`${name}-${index + 1}`.padEnd(width)}  | `) : '';
        const cursor = known ?? { prefix, isOpen: true, lastTime: '' };
        cursors.set(pod.metadata.uid, Object.assign(cursor, { isOpen: true }));
        const printed = print(project, pod, cursor, isFirst ? flags : { ...flags, tail: -1 })
          .catch((error: Error) => {
            if (known === undefined) console.error(`can't read the log of ${pod.metadata.name}: ${error.message}`);
            process.exitCode = 1;
          })
          .finally(() => (cursor.isOpen = false));
        if (flags.follow !== true) await printed;
      }
    }
    if (flags.follow !== true) return;
    await sleep(pollMs);
    services = await servicesOf(project, names).catch((error: unknown) => {
      if (error instanceof ApiError && (error.code === 401 || error.code === 403)) throw error;
      return services;
    });
    const present = new Set(services.flatMap(({ pods }) => pods.map(({ metadata }) => metadata.uid)));
    for (const uid of cursors.keys()) if (!present.has(uid)) cursors.delete(uid);
    const isOver =
      services.every(({ pods }) => pods.length > 0 && pods.every(hasEnded)) && cursors.size === present.size;
    if (isOver || Date.now() > (flags.until ?? Infinity)) return;
  }
}

/** A pod that is being deleted also ends, but another may take its place. */
const hasEnded = (pod: Pod): boolean => !mayRun(pod) && pod.metadata.deletionTimestamp === undefined;

/** Asks for timestamps in any case: they say where to go on after a restart or a lost connection. */
async function print(project: LiveProject, pod: Pod, cursor: Cursor, flags: LogsFlags): Promise<void> {
  const { namespace, container } = containerOf(pod),
    printedUntil = cursor.lastTime;
  const sinceMs = printedUntil === '' ? flags.since : Date.parse(printedUntil);
  const query = new URLSearchParams({
    container,
    timestamps: 'true',
    follow: `${flags.follow === true && flags.until === undefined}`,
    ...(sinceMs !== undefined && { sinceTime: new Date(sinceMs).toISOString().replace(/\.\d+/, '') }),
    ...(flags.tail !== undefined && flags.tail >= 0 && printedUntil === '' && { tailLines: `${flags.tail}` }),
  });
  const response = await open(project, `/api/v1/namespaces/${namespace}/pods/${pod.metadata.name}/log?${query}`);
  function formatted(line: string): string {
    const time = /^\d{4}-\S+Z(?= )/.exec(line)?.[0];
    if (time === undefined) return `${cursor.prefix}${line}\n`;
    if (time <= printedUntil || Date.parse(time) > (flags.until ?? Infinity)) return '';
    if (time > cursor.lastTime) cursor.lastTime = time;
    return `${cursor.prefix}${flags.timestamps ? line : line.slice(time.length + 1)}\n`;
  }
  let rest = '';
  for await (const chunk of response.setEncoding('utf8')) {
    const lines = `${rest}${chunk}`.split('\n');
    rest = (lines.at(-1) ?? '').length > lineCharsMax ? '' : (lines.pop() ?? '');
    if (!process.stdout.write(lines.map(formatted).join(''))) await once(process.stdout, 'drain');
  }
  if (rest !== '') process.stdout.write(formatted(rest));
}

async function open({ endpoint }: LiveProject, path: string): Promise<IncomingMessage> {
  let failure: unknown;
  for (const server of endpoint.servers) {
    const request = openRequest(endpoint, server, path, { method: 'GET' }).end();
    const [response] = (await once(request, 'response').catch((error: unknown) => ((failure = error), []))) as [
      IncomingMessage?,
    ];
    request.on('error', () => undefined);
    if (response?.statusCode === 200) return response;
    if (response !== undefined) throw new Error((JSON.parse(await text(response)) as { message: string }).message);
  }
  throw failure;
}
