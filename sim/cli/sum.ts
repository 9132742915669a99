// `npm run sim -- collect FILE`: what the parts of a campaign have said, added up. A rare state need not be reached by each
// part, but by one of them. What always holds: exit code 1 if a seed failed in any part, or if no part has
// reached some rare state.

import { readFileSync } from 'node:fs';
import { Command } from 'commander';
import { BadInput } from '../world/artefact.ts';
import { marks } from '../world/check/marks.ts';
import type { MarkCounts, MarkName } from '../world/check/marks.ts';
import { marksText, neverReached } from './swarm.ts';

export interface Sum {
  readonly parts: number; readonly seeds: number; readonly failed: number; readonly marks: MarkCounts;
}

export function sumCommand(): Command {
  return new Command('collect')
    .description('total the results of a `sim job`')
    .argument('<file>', 'the concatenated logs of its pods, or - for standard input')
    .action(sum);
}

function sum(file: string): void {
  const { parts, seeds, failed, marks: reached } = sumOf(read(file));
  if (parts === 0) throw new BadInput(`${file} contains no \`sim swarm\` summary; pass the complete logs`);
  console.log(`${parts} parts, ${seeds} seeds, ${failed} failed\n${marksText(reached)}`);
  process.exitCode = failed > 0 || neverReached(reached).length > 0 ? 1 : 0;
}

function read(file: string): string {
  try {
    return readFileSync(file === '-' ? 0 : file, 'utf8');
  } catch (error) {
    throw new BadInput(`${file} can't be read: ${error instanceof Error ? error.message : String(error)}`);
  }
}

/** `kubectl logs --prefix` says before each line whose it is. */
const prefix = /^\[pod\/\S+\] /;

export function sumOf(text: string): Sum {
  const counts = new Map<MarkName, number>();
  let parts = 0, seeds = 0, failed = 0;
  for (const line of text.split('\n').map((each) => each.replace(prefix, ''))) {
    const [, done, bad] = /^(\d+)(?: of \d+)? seeds, (\d+) failed, /.exec(line) ?? [];
    const [, count, name = ''] = /^ +(\d+) {2}(\S+)$/.exec(line) ?? [];
    if (done !== undefined) {
      parts += 1;
      seeds += Number(done);
      failed += Number(bad);
    } else if (count !== undefined && Object.hasOwn(marks, name)) {
      counts.set(name as MarkName, (counts.get(name as MarkName) ?? 0) + Number(count));
    }
  }
  return { parts, seeds, failed, marks: Object.fromEntries(counts) as MarkCounts };
}
