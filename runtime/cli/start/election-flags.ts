// The flag for the election timeout.

import type { Command } from 'commander';
import { limits } from '../../../cluster/limits.ts';
import { WrongCall } from '../terminal/arguments.ts';

export interface ElectionFlags {
  readonly electionTimeout?: number;
}

export function addElectionFlags(command: Command): Command {
  return command.option(
    '--election-timeout <duration>',
    'how long the leader may be silent before it is replaced; ' +
      `measured delays raise it (default: ${limits.leaderSilenceMs / 1_000}s)`,
    electionTimeout,
  );
}

/** In milliseconds. */
export function electionTimeout(text: string): number {
  const { electionTimeoutMsMin: min, leaderSilenceSettingMsMax: max } = limits;
  const [, amount, unit = ''] = /^(\d+(?:\.\d+)?)(ms|s|m)$/.exec(text) ?? [];
  const ms = Math.round(Number(amount) * ({ ms: 1, s: 1_000, m: 60_000 }[unit] ?? NaN));
  if (ms >= min && ms <= max) return ms;
  throw new WrongCall(`Expected a duration from ${min}ms to ${max / 1_000}s, such as 2500ms or 5s.`);
}
