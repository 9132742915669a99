// The value of `shoal rehearse --timings`: `shoal` or `kubernetes`, single timings, or both.

import type { Timings } from '../../cluster/state/nodes/timings.ts';
import { BadInput } from '../world/artefact.ts';
import { check } from '../scenario/file/read.ts';
import { timings } from '../scenario/file/values.ts';
import type { Platform } from './report.ts';

export interface TimingsChoice {
  readonly preset: Platform | undefined;
  readonly given: Partial<Timings>;
}

/** Takes `kubernetes,nodeGrace=20s`. The names are those of a scenario's `timings`. */
export function parseTimingsChoice(text: string): TimingsChoice {
  const parts = text.split(',').map((part) => part.trim());
  const [preset, second] = parts.filter((part) => !part.includes('='));
  if (second !== undefined || (preset !== undefined && preset !== 'shoal' && preset !== 'kubernetes')) {
    throw new BadInput(
      `--timings: expected shoal, kubernetes, or timings such as nodeGrace=20s,toleration=1m, not "${text}"`,
    );
  }
  const pairs = Object.fromEntries(parts.filter((part) => part.includes('=')).map((part) => part.split(/=(.*)/, 2)));
  const all = check(pairs, timings, (path) => ['--timings', ...path].join(' '));
  const given = Object.entries(all).filter(([key]) => Object.hasOwn(pairs, key.replace(/Seconds$/, '')));
  return { preset, given: Object.fromEntries(given) };
}
