// Tells the format of a log from its first lines.

import { labLimits } from '../../model/limits.ts';

export const logTitles = {
  swf: 'the Standard Workload Format',
  sacct: "the output of Slurm's sacct",
  sacctmgr: "the output of Slurm's sacctmgr show event",
} as const;

export type LogFormat = keyof typeof logTitles;

/** Enough for the comments that precede the first job. */
const headLength = 2 ** 16;

const firstLines = (text: string): string[] =>
  text
    .slice(0, headLength)
    .split('\n')
    .filter((line) => !/^\s*("?;|#|$)/.test(line));

export function detectLog(text: string): LogFormat | null {
  const lines = firstLines(text);
  if (/^\s*(-?[\d.]+\s+){17}-?[\d.]+(\s|$)/.test(lines[0] ?? '')) return 'swf';
  for (const line of lines.slice(0, labLimits.preambleLinesMax)) {
    // A study may name these columns too.
    if (line.includes(':')) continue;
    const words = line
      .toLowerCase()
      .replaceAll(/(?<=node|time|job) /g, '')
      .split(/[\s|,;"]+/);
    const has = (...names: string[]): boolean => names.some((name) => words.includes(name));
    if (has('jobid', 'jobidraw') && has('submit', 'elapsed', 'elapsedraw', 'exitcode', 'nnodes')) return 'sacct';
    if (has('nodename') && has('timestart')) return 'sacctmgr';
  }
  return /^;\s*(MaxProcs|MaxNodes):/m.test(text.slice(0, headLength)) ? 'swf' : null;
}

/** The format that a file resembles although it can't be read as such. That format's reader says what is wrong. */
export function resembledLog(text: string): 'swf' | 'sacct' | null {
  const [first = ''] = firstLines(text);
  // These are sacct's --noheader and --json.
  if (/^\d[\w+.]*\|/.test(first) || (/^\s*\{/.test(text) && text.includes('"job_id"'))) return 'sacct';
  if (!first.includes(':') && /\b(submit|jobid|jobidraw|elapsed|alloctres|nnodes)\b/i.test(first)) return 'sacct';
  return /^\s*(-?[\d.]+[\s;,]+){9}/.test(first) ? 'swf' : null;
}
