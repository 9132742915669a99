// The saved results of the official suite: one line per test and mode. A rerun replaces only its own lines.

import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { exceptions } from './exceptions.ts';
import type { Verdict } from './suite.ts';
import type { Mode, Results, Seen } from './table.ts';

const defaultFile = fileURLToPath(new URL('../data/conformance/results.tsv', import.meta.url));
const header = ['mode', 'test', 'verdict', 'commit', 'cluster', 'why'];

const readRows = (file: string): string[][] =>
  readFileSync(file, 'utf8')
    .trimEnd()
    .split('\n')
    .slice(1)
    .map((line) => line.split('\t'));

export function readResults(file = defaultFile): Results {
  const seen: Record<Mode, Record<string, Seen>> = { follower: {}, leaderKilled: {} };
  for (const [mode, key, verdict, commit, cluster, why = ''] of readRows(file)) {
    seen[mode as Mode][key] = { verdict: verdict as Verdict, commit, cluster, why };
  }
  return { ...seen, holds: [...Object.keys(seen.follower), ...exceptions.keys()] };
}

export function saveResult(mode: Mode, key: string, seen: Seen, file = defaultFile): void {
  const { verdict, commit, cluster, why = '' } = seen;
  const rows = readRows(file).filter((row) => row[0] !== mode || row[1] !== key);
  rows.push([mode, key, verdict, commit, cluster, why.replace(/\s+/g, ' ')]);
  const lines = [header.join('\t'), ...rows.map((row) => row.join('\t').trimEnd()).sort()];
  const temporary = `${file}.${process.pid}`;
  writeFileSync(temporary, `${lines.join('\n')}\n`);
  renameSync(temporary, file);
}
