// `npm run conformance`: the official conformance suite against a cluster of its own, what it said of each
// test saved, and a report printed. The suite is not part of the project: it is built from
// Debian's source package `kubernetes` (`go test -c k8s.io/kubernetes/test/e2e`) or comes from elsewhere, and
// so does the kubectl of its age that its tests of kubectl want.
//
// What always holds: only a test that was run is written of; the peers, the suite and what it started are
// ended, whatever happens.

import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { versionInfo } from '../../cluster/api/model/version.ts';
import { startCluster } from '../e2e/cluster.ts';
import { citations } from './cited.ts';
import { commandPage } from './commandpage.ts';
import { exceptions } from './exceptions.ts';
import { conformanceTests, keyOf } from './names.ts';
import { readResults, saveResult } from './record.ts';
import { runCommands } from './session.ts';
import { standIns } from './stand-ins/all.ts';
import { runStandIns } from './stand-ins/run.ts';
import { endSuites, runSuite, suiteTests } from './suite.ts';
import { conformancePage } from './table.ts';
import type { Results } from './table.ts';
import { existingCluster, localPeers, threeHosts } from './targets.ts';
import type { Target } from './targets.ts';

/** A test of the suite that hangs gives up by itself after five minutes, mostly. */
const perTestMs = 8 * 60_000, killAfterMs = 1_500;

const usage = `
npm run conformance -- --suite PATH      runs the suite, an e2e.test, and saves the results
npm run conformance -- --stand-ins       runs our own versions of the newer tests, on local peers with Docker
                                         or with --kubeconfig on any cluster of this machine; takes --focus, --parallel
npm run conformance -- --table           prints the report of the saved results
npm run conformance -- --commands        runs every command of kubectl in commands.ts and prints the output
  --images FILE       run on three test hosts with Docker, and load this archive of the suite's images (needs root)
  --kubeconfig FILE   run on an existing throwaway cluster
  --peers N           with neither: how many local peers (default: 3)
  --runtime NAME      with neither: process or docker (default: process)
  --tier T1,T2        which tiers of the list of v1.36 (default: T1,T2 on local peers, otherwise all)
  --focus RE          of these, the tests whose name matches
  --remaining         of these, the tests without a saved pass
  --parallel N        how many tests run at once; [Serial] tests always run alone (default: 8)
  --kill-leader       kill -9 the leader half-way through
  --kubectl PATH      the kubectl to run; tests of the suite want one of its age (default: kubectl)
  --logs DIR          where the suite's output goes (default: a new temporary directory)`;

const parseFlags = () => parseArgs({ options: {
  suite: { type: 'string' }, table: { type: 'boolean' }, commands: { type: 'boolean' }, 'stand-ins': { type: 'boolean' },
  images: { type: 'string' }, kubeconfig: { type: 'string' },
  peers: { type: 'string', default: '3' }, runtime: { type: 'string', default: 'process' },
  tier: { type: 'string' }, focus: { type: 'string', default: '' }, remaining: { type: 'boolean' },
  parallel: { type: 'string', default: '8' }, 'kill-leader': { type: 'boolean' },
  kubectl: { type: 'string', default: 'kubectl' }, logs: { type: 'string' },
  // Accepted for older scripts. The report no longer names the suite's build.
  'suite-name': { type: 'string' },
  help: { type: 'boolean' },
} }).values;

type Flags = ReturnType<typeof parseFlags>;

async function main(): Promise<void> {
  const flags = parseFlags();
  if (flags.help === true) return console.log(usage.trim());
  if (flags.table === true) return drawPage(readResults());
  if (flags.commands === true) return drawCommands(flags.kubectl);
  if (flags['stand-ins'] === true) return runOwn(flags);
  if (flags.suite === undefined) throw new Error(`--suite, --stand-ins or --table is needed\n${usage}`);
  await runAll(flags.suite, flags);
}

function parallelOf(flags: Flags): number {
  const parallel = Number(flags.parallel);
  if (!Number.isInteger(parallel) || parallel < 1) throw new Error('--parallel: 1 or more');
  return parallel;
}

async function runOwn(flags: Flags): Promise<void> {
  const parallel = parallelOf(flags), picked = standIns.filter(({ name }) => new RegExp(flags.focus).test(name));
  const target = flags.kubeconfig === undefined
    ? await localPeers(Number(flags.peers), 'docker') : existingCluster(flags.kubeconfig);
  try {
    const failures = await runStandIns((await target.follower()).kubeconfig, picked, parallel);
    console.log(`${picked.length - failures.length} of ${picked.length} passed`);
    process.exitCode = failures.length === 0 ? 0 : 1;
  } finally {
    await target.close();
  }
}

async function runAll(program: string, flags: Flags): Promise<void> {
  const parallel = parallelOf(flags), mode = flags['kill-leader'] ? 'leaderKilled' : 'follower';
  const saved = readResults()[mode];
  const names = (await selectTests(program, flags))
    .filter((name) => !flags.remaining || saved[keyOf(name)]?.verdict !== 'passed');
  if (names.length === 0) return console.log('no tests to run');
  const logs = flags.logs ?? mkdtempSync(join(tmpdir(), 'shoal-conformance-'));
  mkdirSync(logs, { recursive: true });
  console.log(`running ${names.length} tests; logs are in ${logs}`);
  const target = await startTarget(flags, logs), origin = { commit: commit(), cluster: target.name };
  let finished = 0, passed = 0, killing: Promise<void> | undefined;
  try {
    await runSuite(names, {
      program, target, kubectl: flags.kubectl, perTestMs, parallel, logs,
      notReadyNodes: mode === 'leaderKilled' ? 1 : 0,
      verdict(name, verdict, why) {
        console.log(`${verdict.padEnd(7)} ${name}${why === '' ? '' : `\n        ${why}`}`);
        saveResult(mode, keyOf(name), { verdict, why, ...origin });
        finished += 1;
        if (verdict === 'passed') passed += 1;
        if (mode !== 'leaderKilled' || finished < names.length / 2) return;
        killing ??= sleep(killAfterMs).then(target.killLeader).then(() => console.log('── the leader was killed ──'));
      },
    });
    await killing;
  } finally {
    endSuites();
    await target.close();
  }
  console.log(`${passed} of ${names.length} passed`);
  process.exitCode = passed === names.length ? 0 : 1;
}

/** Returns the names that the suite uses. */
async function selectTests(program: string, flags: Flags): Promise<string[]> {
  const held = new Map((await suiteTests(program)).map((name) => [keyOf(name), name]));
  const isLocal = flags.images === undefined && flags.kubeconfig === undefined;
  const tiers = (flags.tier ?? (isLocal ? 'T1,T2' : 'T1,T2,T3,T4,T5')).split(','), focus = new RegExp(flags.focus);
  return conformanceTests()
    .filter(({ tier, name }) => tiers.includes(tier) && focus.test(name) && !exceptions.has(keyOf(name)))
    .flatMap(({ name }) => held.get(keyOf(name)) ?? []);
}

async function startTarget({ images, kubeconfig, runtime, peers }: Flags, logs: string): Promise<Target> {
  if (images !== undefined && kubeconfig !== undefined) throw new Error('use --images or --kubeconfig, not both');
  if (images !== undefined) return threeHosts(images, logs);
  if (kubeconfig !== undefined) return existingCluster(kubeconfig);
  if (runtime !== 'process' && runtime !== 'docker') throw new Error(`--runtime ${runtime}: process or docker`);
  if (!Number.isInteger(Number(peers)) || Number(peers) < 3) throw new Error('--peers: 3 or more');
  return localPeers(Number(peers), runtime);
}

async function drawCommands(program: string): Promise<void> {
  const cluster = await startCluster({ peers: 3, runtime: 'process' });
  try {
    const parts = await runCommands(cluster, program, ({ command, code, output, wrong, ms }) => {
      console.log(`${String(code).padStart(3)} ${(ms / 1_000).toFixed(1).padStart(5)} s  ${command.line}`);
      if (wrong === '') return;
      console.log(`    ${wrong}:\n${output}`);
      process.exitCode = 1;
    });
    console.log(commandPage(parts, {
      kubectl: kubectlVersion(program), server: versionInfo.gitVersion,
      date: new Date().toISOString().slice(0, 10),
    }));
  } finally {
    await cluster.close();
  }
}

// ── what is saved, and the page ──────────────────────────────────────────────────────────────────────────

function drawPage(results: Results): void {
  const tests = conformanceTests(), own = citations(tests.map(({ name }) => keyOf(name)));
  for (const text of own.unknown) console.log(`cited, and not in the list of v1.36: ${text}`);
  console.log(conformancePage(tests, results, own.files));
}

/** Of the sources that were run; `+` says that they were changed since. */
function commit(): string {
  const git = (...args: string[]): string => execFileSync('git', args, { encoding: 'utf8' }).trim();
  return `${git('rev-parse', '--short=8', 'HEAD')}${git('status', '--porcelain', '--', 'cluster', 'actors',
    'runtime') === '' ? '' : '+'}`;
}

function kubectlVersion(program: string): string {
  const said = execFileSync(program, ['version', '--client', '-o', 'json'], { encoding: 'utf8' });
  return (JSON.parse(said) as { clientVersion: { gitVersion: string } }).clientVersion.gitVersion;
}

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.once(signal, endSuites);

main().then(() => process.exit(), (error: unknown) => {
  console.error(error instanceof Error ? error.message : error);
  process.exit(2);
});
