// The trace events that an operator always sees in the log, and their wording.

import type { Ports } from '../../cluster/ports.ts';
import type { LogLevel } from '../host/logging.ts';
import { consensusLines } from './consensus-lines.ts';
import { pathLines } from './path-lines.ts';

type Fields = Parameters<Ports['trace']['event']>[2];
type Line = readonly [level: LogLevel, text: string];

/** By `area/what`. Each line names what happened, to what, and why. */
const lines: Readonly<Record<string, (fields: Fields) => Line | null>> = {
  'health/failed': ({ problem, fix }) => ['warn', `this node is not ready: ${problem}. ${fix}`],
  'health/recovered': ({ check, seconds }) => ['info', `this node's ${check} check passes again after ${seconds} s`],
  'supervisor/failed': ({ unit, object, stack }) => [
    'error',
    `internal error in ${unit}${object === '' ? '' : ` on ${object}`}, please report it: ${stack}`,
  ],
  ...consensusLines,
  ...pathLines,
  'floating-ip/acquired': ({ ip }) => ['info', `this node now answers for ${ip}`],
  'floating-ip/released': ({ ip }) => ['info', `this node no longer answers for ${ip}`],
  'floating-ip/refused': ({ message }) => ['warn', `${message}, so the cluster won't use it`],
  'floating-ip/unsupported': ({ problem }) => ['warn', `this node can't hold floating addresses: ${problem}`],
  'workers/attached': ({ member }) => ['info', `served by ${member}`],
  'workers/detached': ({ member, reason }) => ['warn', `lost ${member}: ${reason}; looking for a member`],
  'workers/cut-off': ({ reason }) => ['warn', `no member serves this worker: ${reason}; trying again`],
  'workers/write-refused': ({ message }) => ['warn', String(message)],
  'eviction/skipped': ({ message }) => ['warn', String(message)],
  'node/not-ready': ({ node, cause }) => ['warn', `node ${node} is NotReady: ${cause}`],
  'node/ready': ({ node, seconds }) => ['info', `node ${node} is Ready after ${seconds} s`],
  'node/evicted': ({ pod, node, cause }) => ['warn', `evicted pod ${pod} from ${node}: ${cause}`],
};

/** The log's line for an event. Null for events that are logged only when tracing. */
export function logLineOf(area: string, what: string, fields: Fields): Line | null {
  return lines[`${area}/${what}`]?.(fields) ?? null;
}
