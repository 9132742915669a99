// Checks the structure of the sources: import direction, cycles between folders, determinism of the core, and
// unused files. It reads the sources as text, ignoring comments and strings.

import { existsSync, globSync, readFileSync } from 'node:fs';
import { dirname, join, normalize } from 'node:path';
import { test } from 'uvu';
import { folderCycles } from './cycles.ts';
import { releasedFiles } from '../tools/released-files.ts';
import { sourceFolders } from '../tools/source-folders.ts';
import * as assert from 'uvu/assert';

interface Source { readonly path: string; readonly text: string; readonly code: string;
  readonly imports: readonly string[] }

// The examples are users' programs, which import the package by its name.
const folders = sourceFolders.filter((folder) => folder !== 'examples');
const sources: readonly Source[] = folders.flatMap((folder) =>
  globSync(`${folder}/**/*.{ts,tsx}`)).sort().map(read);
const core = sources.filter((source) => /^(cluster|actors)\//.test(source.path));

/** Which folders each folder may import from. */
const arrows: Readonly<Record<string, readonly string[]>> = {
  cluster: ['cluster'],
  actors: ['cluster', 'actors'],
  sdk: ['cluster', 'sdk'],
  runtime: ['cluster', 'actors', 'sdk', 'runtime'],
  sim: ['cluster', 'actors', 'sdk', 'sim'],
  test: ['examples', 'cluster', 'actors', 'sdk', 'runtime', 'sim', 'test', 'bench', 'tools'],
  bench: ['cluster', 'actors', 'sdk', 'runtime', 'sim', 'test', 'bench'],
  tools: ['cluster', 'actors', 'sdk', 'runtime', 'sim', 'tools'],
};

/** A folder of runtime/ imports only from lower levels. */
const runtimeLevels = {
  'index.ts': 8, cli: 8, rig: 8, admin: 7, peer: 6, api: 5, engines: 4, dashboard: 4, storage: 3,
  network: 2, replication: 2, client: 2, streams: 1, host: 0,
};

/** The same for actors/. */
const actorLevels = { member: 4, worker: 4, peer: 3, 'node-api': 2, leader: 2, agents: 1, core: 0 };

/** And for sim/. Shoal's own rig, swarm/, is at the level of scenario/, and no users' tool imports it. */
const simLevels = {
  'main.ts': 6, 'user-main.ts': 6, 'index.ts': 5, cli: 5, check: 4, operator: 4, real: 4, serve: 3, rehearse: 3, lab: 3, scenario: 2, swarm: 2, page: 1, programs: 1, world: 0,
};

/** Packages without a door to the world, by folder of the core. */
const purePackages: Readonly<Record<string, readonly string[]>> = {
  cluster: ['msgpackr', 'yaml', '@noble/curves', '@noble/hashes', 're2js', 'fflate', '@exodus/bytes', 'micro-rsa-dsa-dh', 'asn1js',
    ...['csr', 'ecc', 'pkcs8', 'rsa', 'schema', 'x509'].map((name) => `@peculiar/asn1-${name}`)],
  actors: ['xstate', 'yaml', '@noble/hashes'],
};

/** Files that are started, not imported. */
const entries = [
  /^bench\/(deploy\/rounds|kubernetes\/worker|workers\/hollow|file-loads)\.ts$/,/^runtime\/cli\/shoal\.ts$/, /^sim\/(user-)?main\.ts$/, /^bench\/main\.ts$/, /^test\/(run|runner\/run-batch)\.ts$/,
  /^tools\/\w+\/main\.ts$/, /^test\/(conformance|coverage|dense|extremes|machines|mover|newer|scripts|week|differential(\/lab|\/node|\/scheduler|\/rehearse)?)\/main\.ts$/, /^test\/conformance\/archive-registry\.ts$/, /^test\/e2e\/(fuzz-main|compose\/planted-faults)\.ts$/,
  /^runtime\/engines\/watchdog\/main\.ts$/, /^runtime\/storage\/(volumes\/worker-main|replicated\/hasher-main|tasks\/main)\.ts$/,
  /^runtime\/engines\/process\/planner-main\.ts$/, /^runtime\/rig\/dialer-main\.ts$/, /^runtime\/peer\/stop-volumes-main\.ts$/,
  /^test\/differential\/rehearse\/findings\.ts$/, /^test\/unit\/actors\/leader\/count-work\.ts$/,
  /^test\/contract\/(export|lending)-node\.ts$/, /^test\/trials\/partial-loads\/load-until\.ts$/,
  /^sim\/swarm\/mutants\/(hook|worker)\.ts$/,
  /^sim\/programs\/bindings\/(main|self-test)\.ts$/,
  /^sim\/scenario\/runner\/calls\/module-main\.ts$/,
  /^sim\/real\/image\/launcher\.ts$/,
  /^sim\/page\/client\/main\.ts$/, /^runtime\/dashboard\/client\/main\.tsx$/,
  /^(runtime|sim)\/index\.ts$/, /^sim\/(lab|rehearse|scenario\/examine|scenario\/explore\/crash-search)\/worker\.ts$/, /^sim\/scenario\/runner\/seed-worker\.ts$/,
  /^test\/trials\/([\w-]+|arm64\/package|pools\/clients|consistency\/preload|(isolation|updates)\/crowd|load\/(roles|visitor)|node-services\/turn-client|registry\/gate|supervision\/inject|team\/browse)\.ts$/,
  /^bench\/hosts\/([\w-]+|busy-dns\/writers|cascades\/clients|write-modes\/loads|witness-rates\/writer)\.ts$/, /^test\/searches\/[\w-]+\.ts$/,
  /\.test\.ts$/];

/** What the core may not touch, and why. */
const bans: readonly { readonly pattern: RegExp; readonly why: string; readonly except?: RegExp }[] = [
  { pattern: /\bDate\.now\b|\bnew Date\(\)|\bperformance\b|\bTemporal\.Now\b/, why: 'ambient time' },
  { pattern: /\bMath\.random\b|\bcrypto\b|\brandomUUID\b/, why: 'ambient randomness' },
  { pattern: /(?<![.\w])(setTimeout|setInterval|setImmediate|queueMicrotask)\s*\((?!fn)/,
    why: 'ambient timers' },
  { pattern: /\basync\b|\bawait\b|\bPromise\b|\.then\(/, why: 'promises' },
  { pattern: /\bprocess\.|\bconsole\.|\bBuffer\b|\bglobalThis\b/, why: 'the process around it' },
  { pattern: /\blocaleCompare\b|\btoLocale\w+|\bIntl\b/, why: 'the locale' },
  { pattern: /\bWeakRef\b|\bFinalizationRegistry\b/, why: 'the garbage collector' },
];

const everywhere: readonly { readonly pattern: RegExp; readonly why: string }[] = [
  { pattern: /(:|<|\bas)\s*any\b(?!['"])/, why: '`any`' },
  { pattern: /@ts-ignore|@ts-nocheck|@ts-expect-error/, why: 'silenced type errors' },
  { pattern: /^\s*(export\s+)?(const\s+)?enum\s/m, why: 'enums' },
];

const badNames = /(^|\/)(utils?|helpers?|common|misc|manager|base)(\.ts|\/|$)/;

test('imports run one way: cluster ← actors ← (runtime | sim) ← test', () => {
  const wrong = sources.flatMap((source) => source.imports.filter((to) =>
    to.startsWith('.')).flatMap((to) => {
    const target = resolve(source.path, to);
    if (source.path.startsWith('sim/real/') && top(target) === 'runtime') return [];
    // Real programs need the real formats of images and of DNS.
    if (/^sim\/programs\/(images|linux)\//.test(source.path) && /^runtime\/((admin|engines)\/images|network\/dns)\//.test(target)) return [];
    if (source.path.startsWith('sim/serve/') && top(target) === 'runtime' && runtimeLevels[target.split('/')[1]] <= runtimeLevels.api) return [];
    return arrows[top(source.path)]?.includes(top(target)) ? [] : [`${source.path} imports ${target}`];
  }));
  assert.equal(wrong, []);
});

for (const [root, levels] of Object.entries({ runtime: runtimeLevels, actors: actorLevels, sim: simLevels })) {
  test(`everything in ${root}/ has a level, and imports only from lower levels`, () => {
    const inside = sources.filter(({ path }) => top(path) === root);
    const folder = (path) => path.split('/')[1];
    assert.equal(inside.map(({ path }) => path).filter((path) => !(folder(path) in levels)), []);
    const wrong = inside.flatMap((source) => targets(source)
      .filter((to) => top(to) === root && folder(to) !== folder(source.path))
      .filter((to) => levels[folder(to)] >= levels[folder(source.path)])
      .map((to) => `${source.path} imports ${to}`));
    assert.equal(wrong, []);
  });
}

test('only the commands of the simulator import its test rig', () => {
  const users = sources.filter((source) => /^sim\/(?!swarm|cli|main)/.test(source.path)
    && targets(source).some((to) => to.startsWith('sim/swarm/')));
  assert.equal(users.map(({ path }) => path), []);
});

test('no engine imports another, and the folders that engines share import none', () => {
  const engines = ['docker', 'containerd', 'process'];
  const partOf = (path) => /^runtime\/engines\/([^/.]+)/.exec(path)?.[1];
  const wrong = sources.filter(({ path }) => [...engines, 'shared', 'images'].includes(partOf(path)))
    .flatMap((source) => targets(source)
      .filter((to) => engines.includes(partOf(to)) && partOf(to) !== partOf(source.path))
      .map((to) => `${source.path} imports ${to}`));
  assert.equal(wrong, []);
});

test('commands leave engines, the network and storage to admin/', () => {
  const wrong = sources.filter(({ path }) => path.startsWith('runtime/cli/')).flatMap(({ path, text }) =>
    [...text.matchAll(/(?:^import (?!type )[^']*|\bimport\()'([^']+)'/gm)].map(([, to]) => to.startsWith('.') ? resolve(path, to) : to)
      .filter((to) => /^(runtime\/(engines|network|storage)\/|dockerode$)/.test(to) && to !== 'runtime/engines/choice.ts')
      .map((to) => `${path} imports ${to}`));
  assert.equal(wrong, []);
});

test('files are deleted and replaced through host/ownership.ts and host/replace-file.ts', () => {
  // These work inside folders that host/data-layout.ts gives to them, or on files that a flag of their own names.
  const mayDelete = /^runtime\/(host|rig|storage|engines|replication\/disk|admin\/backup|admin\/compose\/((local-)?places|lent-files)|admin\/doctor\/disk|api\/audit)[/.]/;
  const wrong = sources.filter(({ path }) => top(path) === 'runtime').flatMap(({ path, code, text }) => [
    ...!mayDelete.test(path) && /(?<![.\w])(rm|rmdir|unlink|rename)(Sync)?\(/.test(code) ? [`${path} deletes files itself`] : [],
    ...!path.includes('/process/flows') && /\brename(Sync)?\(`\$\{\w+\}\.(new|tmp)`/.test(text) ? [`${path} replaces a file itself`] : [],
  ]);
  assert.equal(wrong, []);
});

test('test/unit/ mirrors the folders of the sources', () => {
  const homeless = sources.map(({ path }) => path).filter((path) => path.startsWith('test/unit/'))
    .filter((path) => dirname(path) === 'test/unit' || !existsSync(dirname(path).slice('test/unit/'.length)));
  assert.equal(homeless, []);
});

test('no folder is part of an import cycle', () => {
  const imports = sources.filter(({ path }) => !/^(test|bench)\//.test(path)).flatMap((source) =>
    source.imports.filter((to) => to.startsWith('.')).map((to) => [source.path, resolve(source.path, to)]));
  assert.equal(folderCycles(imports), []);
  assert.equal(folderCycles([['a/b/x.ts', 'a/c.ts'], ['a/c.ts', 'a/b/d/y.ts']]),
    ['a/b/x.ts imports a/c.ts; a/c.ts imports a/b/d/y.ts']);
});

test('the list of released files names files that exist', () => {
  assert.equal(releasedFiles().filter(({ current }) => !existsSync(current)), []);
});

test('what the package runs is among its dependencies', () => {
  const { dependencies } = JSON.parse(readFileSync('package.json', 'utf8'));
  const bundled = /^runtime\/(dashboard\/client\/|(dashboard|cli\/loading)\/bundle\.ts)/;
  const missing = sources.filter(({ path }) => !/^(test|bench|tools)\//.test(path) && !bundled.test(path))
    .flatMap(({ path, imports }) => imports.filter((to) => !/^(\.|node:)/.test(to))
      .filter((to) => !(/^(@[^/]+\/)?[^/]+/.exec(to)[0] in dependencies)).map((to) => `${path} imports ${to}`));
  assert.equal(missing, []);
});

test('the core imports only packages that have no door to the world', () => {
  const wrong = core.flatMap((source) => source.imports.filter((to) => !to.startsWith('.')).flatMap((to) => {
    const allowed = purePackages[top(source.path)] ?? [];
    return allowed.some((name) => to === name || to.startsWith(`${name}/`))
      ? [] : [`${source.path} imports ${to}`];
  }));
  assert.equal(wrong, []);
});

test('the core touches no ambient time, randomness, timers, promises or process', () => {
  const wrong = core.flatMap((source) => bans.flatMap(({ pattern, why }) => {
    const hit = pattern.exec(source.code);
    return hit === null ? [] : [`${source.path}: ${why}: ${hit[0]}`];
  }));
  assert.equal(wrong, []);
});

test('no any, no silenced type errors, no enums', () => {
  const wrong = sources.flatMap((source) => everywhere.flatMap(({ pattern, why }) => {
    const hit = pattern.exec(why === 'silenced type errors' ? source.text : source.code);
    return hit === null || source.path === 'test/tidy.test.ts' ? [] : [`${source.path}: ${why}: ${hit[0]}`];
  }));
  assert.equal(wrong, []);
});

test('no file is named for nothing', () => {
  assert.equal(sources.map((source) => source.path).filter((path) => badNames.test(path)), []);
});

test('every file opens with a comment that says what it is for', () => {
  assert.equal(sources.filter(({ text }) => !/^(\/\/|#!)/.test(text)).map(({ path }) => path), []);
});

test('every file is imported by another, or is started', () => {
  const imported = new Set(sources.flatMap((source) => source.imports.filter((to) => to.startsWith('.'))
    .map((to) => resolve(source.path, to))));
  const lonely = sources.map((source) => source.path)
    .filter((path) => !imported.has(path) && !entries.some((entry) => entry.test(path)));
  assert.equal(lonely, []);
});

test('every test file runs its tests', () => {
  const silent = sources.filter((source) => source.path.endsWith('.test.ts')
    && !/\btest\.run\(\)/.test(source.code));
  assert.equal(silent.map((source) => source.path), []);
});

test.run();

function read(path: string): Source {
  const text = readFileSync(path, 'utf8');
  const imported =
    /^\s*(?:import|export)\b[^'";]*?from\s*'([^']+)'|\bimport\(\s*'([^']+)'\s*\)|^import '([^']+)'/gm;
  const imports = [...text.matchAll(imported)]
    .map((match) => match[1] ?? match[2] ?? match[3] ?? '');
  return { path, text, code: bare(text), imports };
}

/** The text without comments and without the insides of strings, lines kept. */
function bare(text: string): string {
  const comment = /\/\*[\s\S]*?\*\/|\/\/[^\n]*/;
  const string = /'(?:[^'\\\n]|\\.)*'|"(?:[^"\\\n]|\\.)*"/;
  // A slash begins a regular expression only where a value may begin.
  const expression = /(?<=[=(,:[!&|?{};]\s*)\/(?![*/])(?:[^/\\\n[]|\\.|\[(?:[^\]\\\n]|\\.)*\])+\/[a-z]*/;
  const pattern = new RegExp([comment, string, expression].map(({ source }) => source).join('|'), 'g');
  return text.replace(pattern, (found) => found.startsWith('/') ? found.replace(/[^\n]/g, ' ') : "''");
}

function targets({ path, imports }) { return imports.filter((to) => to.startsWith('.')).map((to) => resolve(path, to)); }

function top(path: string): string { return path.split('/')[0] ?? ''; }

function resolve(from: string, to: string): string { return normalize(join(dirname(from), to)); }
