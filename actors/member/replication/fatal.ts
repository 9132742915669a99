// A throw in Raft or while an entry is applied stops the process, whoever made the call: this member might otherwise
// go on with a state that the others don't have.

import { FatalError } from '../../../cluster/assert.ts';
import type { Entry } from '../../../cluster/protocol/log.ts';
import { decodeCommand, isRefusal } from '../../../cluster/wire.ts';

const keysNamedMax = 10;

export function fatal(what: string, cause: unknown): FatalError {
  return cause instanceof FatalError ? cause : new FatalError(`${what}: ${String(cause)}`, { cause });
}

/** Names an entry of the log, such as `entry 12 of term 3 (core/pods/default/web)`. */
export function describeEntry({ index, term, kind, data }: Entry): string {
  const command = kind === 'command' ? decodeCommand(data) : null;
  const keys = command === null || isRefusal(command) ? [kind] : command.ops.map(({ key }) => key);
  const more = keys.length > keysNamedMax ? ` and ${keys.length - keysNamedMax} more` : '';
  return `entry ${index} of term ${term} (${keys.slice(0, keysNamedMax).join(', ')}${more})`;
}
