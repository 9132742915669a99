// Picks the test files that a change can affect, by following imports. It is an estimate, so CI runs everything.

import { spawnSync } from 'node:child_process';
import { globSync, readFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { sourceGlob } from '../../tools/source-folders.ts';

const command = 'runtime/cli/shoal.ts';
const simulator = 'sim/user-main.ts';
const simulatorLauncher = 'runtime/cli/sim.ts';
const simulatorCommand = /(?:shoal |['"`])(?:sim|lab|check|rehearse)['"` ]/;
const isSource = (path) => /\.tsx?$/.test(path);
const affectsAll = (path) => /^(package(-lock)?\.json|tsconfig\.json)$/.test(path);

/** Matches the tests that read all sources as text instead of importing them. */
const readsEverySource = (path) => /\/(tidy|types|declarations|manual|generated)\.test\.ts$/.test(path);

/** `sources` maps the path of each source file, tests included, to its text. */
export function affectedTests(tests, changed, sources) {
  if (changed.some(affectsAll)) return tests;
  const importers = new Map();
  for (const [path, text] of sources) {
    for (const used of usedBy(path, text)) {
      if (!importers.has(used)) importers.set(used, []);
      importers.get(used).push(path);
    }
  }
  const affected = new Set(changed.flatMap((path) => [path, ...readersOf(path, sources)]));
  // Iterating over a set also visits what is added meanwhile.
  for (const path of affected) {
    for (const importer of importers.get(path) ?? []) affected.add(importer);
  }
  return tests.filter((path) => affected.has(path) || readsEverySource(path));
}

/** The sources that a file uses. Any quoted path counts, to include the workers and programs that the file starts. */
function usedBy(path, text) {
  const code = text.replace(/^\s*(\/\/|\/?\*).*/gm, '');
  const named = [...code.matchAll(/['"`]([\w./-]+\.tsx?)['"`]/g)].map(([, name]) => name);
  const used = [...named, ...entryPointsIn(text)].flatMap((name) => [name, join(dirname(path), name)]);
  // The command loads the simulator only for its subcommands, so a test depends on it only if it names one.
  if (path === simulatorLauncher) return used.filter((name) => name !== simulator);
  if (path.startsWith('test/') && simulatorCommand.test(code)) used.push(simulator);
  return path.startsWith('test/e2e/') ? [...used, command] : used;
}

/** Threads and child processes are named without an extension, because the built package has another one. */
function entryPointsIn(text) {
  const patterns = [/`([\w./-]+)\$\{ext/g, /\(\s*import\.meta\.url,\s*'([\w./-]+)'/g];
  return patterns.flatMap((pattern) => [...text.matchAll(pattern)].map(([, name]) => `${name}.ts`));
}

/** The sources that may read a data file. Tests often mention only the file's folder. */
function readersOf(path, sources) {
  if (isSource(path) && !path.startsWith('examples/')) return [];
  const folder = /^test\/data\/([^/]+)\//.exec(path)?.[1] ?? path.split('/')[0];
  const mentions = [`'${folder}'`, `'${folder}/`, `/${folder}/`, `/${folder}'`];
  const readers = [];
  for (const [source, text] of sources) {
    const isTest = source.startsWith('test/');
    // Only tests read Markdown files. Other sources merely mention pages of the manual in their messages.
    if (!isTest && path.endsWith('.md')) continue;
    const namesFolder = isTest && mentions.some((mention) => text.includes(mention));
    if (namesFolder || text.includes(basename(path))) readers.push(source);
  }
  return readers;
}

export function readSources() {
  const paths = globSync(sourceGlob('ts', 'tsx'));
  return new Map(paths.map((path) => [path, readFileSync(path, 'utf8')]));
}

/** The files that differ from where this branch left `base`, committed or not. */
export function changedSince(base) {
  const fork = git('merge-base', '--end-of-options', base, 'HEAD').trim();
  const tracked = git('diff', '-z', '--name-only', '--no-renames', fork);
  const untracked = git('ls-files', '-z', '--others', '--exclude-standard');
  return (tracked + untracked).split('\0').filter((path) => path !== '');
}

function git(...args) {
  const { status, stdout, stderr, error } = spawnSync('git', args, { encoding: 'utf8' });
  if (status !== 0) throw new Error(`git ${args[0]} failed: ${error?.message ?? stderr.trim()}`);
  return stdout;
}
