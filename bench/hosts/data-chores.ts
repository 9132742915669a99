// Times what an owner does with a volume, by turns with plain tools: the first deployment beside Docker Compose, an
// import beside tar, and a backup and a restore beside restic and tar. The files are noise of 25 kB each.
//
//     npm run bench data-chores -- [--rounds N] [--class local|replicated] [MEGABYTES…]
//
// Shoal has three hosts, and the other tools a fourth. Every step ends with its data on disk. VERBOSE shows when each
// line of Shoal's output came.
//
// Needs root, and what `.ci/run --install` installs.

import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { parseArgs } from 'node:util';
import * as assert from 'uvu/assert';
import { busybox, makeBusybox } from '../../test/docker.ts';
import { projectFolder } from '../../test/e2e/compose/desk.ts';
import { shoalCommand, startHostCluster } from '../../test/e2e/host-cluster.ts';
import { startHosts } from '../../test/e2e/hosts.ts';
import { runTrial } from '../../test/trials/runner/trial.ts';
import { median, printTable, ratio, spread } from '../figures.ts';

const { values, positionals } = parseArgs({
  options: { rounds: { type: 'string', default: '3' }, class: { type: 'string', default: 'replicated' } },
  allowPositionals: true,
});
const sizes = positionals.length > 0 ? positionals.map(Number) : [30, 300];
const fileBytes = 25_000;
const filesPerFolder = 200;

const [cluster, stage] = await Promise.all([startHostCluster({ lans: [0, 0, 0] }), startHosts({ lans: [0] })]);
const owner = cluster.peer(1);
const [plain] = stage.all;
const key = join(owner.dir, 'key');
/** Seconds, by the row of the table and then by the tool. */
const times = new Map<string, Map<string, number[]>>();

async function time(row: string, tool: string, work: () => Promise<unknown>): Promise<void> {
  // A step doesn't pay for what an earlier one has left unwritten.
  await plain.ok(['sync']);
  const startMs = performance.now();
  await work();
  const samples = times.getOrInsert(row, new Map()).getOrInsert(tool, []);
  samples.push((performance.now() - startMs) / 1000);
}

async function shoal(dir: string, ...args: string[]): Promise<void> {
  const startMs = performance.now();
  const child = owner.spawn(['env', `--chdir=${dir}`, `KUBECONFIG=${owner.kubeconfig}`, ...shoalCommand, ...args]);
  const lines = [`$ shoal ${args.join(' ')}`];
  const keep = (line: string): number => lines.push(`${((performance.now() - startMs) / 1000).toFixed(1)} ${line}`);
  for (const stream of [child.stdout, child.stderr]) createInterface(stream).on('line', keep);
  child.stdin.end();
  const [code] = await once(child, 'close');
  keep(`exit code ${code}`);
  if (code !== 0) throw new Error(lines.join('\n'));
  if (process.env['VERBOSE']) console.log(lines.join('\n'));
}

function writeFiles(dir: string, megabytes: number): void {
  for (let number = 0; number < (megabytes * 1e6) / fileBytes; number += 1) {
    const folder = join(dir, String(Math.floor(number / filesPerFolder)));
    mkdirSync(folder, { recursive: true });
    writeFileSync(join(folder, String(number)), randomBytes(fileBytes));
  }
}

async function measure(megabytes: number, name: string): Promise<void> {
  const ours = projectFolder(owner, owner.kubeconfig, name);
  const theirs = projectFolder(plain, '', name);
  const app = {
    image: busybox,
    command: ['sh', '-c', 'trap exit TERM; sleep 9999 & wait'],
    restart: 'always',
    volumes: ['data:/data'],
  };
  const volumes = { data: { 'x-shoal': { class: values.class, size: `${megabytes * 2 + 128}Mi` } } };
  for (const { write } of [ours, theirs]) write({ 'compose.yaml': { services: { app }, volumes } });
  const files = join(theirs.dir, 'files');
  writeFiles(files, megabytes);
  const sh = (script: string): Promise<string> =>
    plain.ok(['env', `--chdir=${theirs.dir}`, 'RESTIC_REPOSITORY=restic', 'RESTIC_PASSWORD=x', 'sh', '-ec', script]);
  const row = (step: string): string => `${step}, ${megabytes} MB`;

  await time(row('First deployment'), 'Shoal', () => shoal(ours.dir, 'deploy'));
  await time(row('First deployment'), 'Compose', () => theirs.compose.ok('up', '--wait'));

  await time(row('Import'), 'Shoal', () => shoal(ours.dir, 'compose', 'data', 'import', '--yes', 'data', files));
  const unpack = `docker run --rm -i --log-driver=none -v ${name}_data:/data ${busybox} tar -xC /data`;
  await time(row('Import'), 'tar', () => sh(`tar -cC files . | ${unpack}; sync`));

  const repository = ['--key-file', key, '--repository', join(ours.dir, 'restic')];
  await time(row('Backup'), 'Shoal', () => shoal(ours.dir, 'backup', 'saved', ...repository));
  await time(row('Backup'), 'restic', () => sh('restic init; restic backup files'));
  await time(row('Backup'), 'tar', () => sh('tar -cf files.tar files; sync'));

  await shoal(ours.dir, 'compose', 'exec', '-T', 'app', 'busybox', 'rm', '/data/0/0');
  await time(row('Restore'), 'Shoal', () => shoal(ours.dir, 'restore', 'saved', '-n', name, '--yes', ...repository));
  await time(row('Restore'), 'restic', () => sh('restic restore latest --target from-restic; sync'));
  await time(row('Restore'), 'tar', () => sh('mkdir from-tar; tar -xf files.tar -C from-tar; sync'));

  const checksum = 'busybox find . -type f | busybox sort | busybox xargs md5sum | md5sum';
  await owner.kubectl('rollout', 'status', '-n', name, 'deployment/app');
  assert.is(
    await ours.shoal.ok('exec', '-T', 'app', 'sh', '-c', `cd /data; ${checksum}`),
    await sh(`cd files; ${checksum}`),
  );
  await Promise.all([theirs.compose.ok('down', '--volumes'), owner.kubectl('delete', 'namespace', name)]);
  await owner.kubectl('delete', 'pv', '--all');
  for (const { dir } of [ours, theirs]) rmSync(dir, { recursive: true });
}

function report(): void {
  const show = (seconds: number): string => seconds.toFixed(1);
  const rows = [...times].flatMap(([row, tools]) => {
    const [[, own], ...others] = tools;
    return others.map(([tool, other]) => [
      row,
      spread(own, show),
      tool,
      spread(other, show),
      ratio(median(own), median(other)),
    ]);
  });
  printTable(`Seconds, with a ${values.class} volume`, ['', 'Shoal', 'Beside', '', 'Ratio'], rows);
}

await runTrial({ cluster, stage, report }, async () => {
  await Promise.all([makeBusybox(plain.docker), owner.ok([...shoalCommand, 'backup', 'keygen', key])]);
  for (const megabytes of sizes)
    for (let round = 1; round <= Number(values.rounds); round += 1)
      await measure(megabytes, `files-${megabytes}-${round}`);
});
