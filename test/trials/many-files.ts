// Backs up a local volume of many files, of which 40 MB are in use, and takes a restore point of it. Neither may pause
// the pod for over 2 s. It restores each, moves the volume, and compares every file each time. Needs root, Docker and
// QEMU, and room for three times the volume, or twice without the move.
//
//     npm run trial many-files -- [--no-move] [FILES]      of 100 kB each

import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { loadavg } from 'node:os';
import { dirname, join } from 'node:path';
import { parseArgs } from 'node:util';
import { assert } from '../../cluster/assert.ts';
import { busybox } from '../docker.ts';
import { until } from '../e2e/cluster.ts';
import { projectFolder } from '../e2e/compose/desk.ts';
import { shoalCommand, startHostCluster } from '../e2e/host-cluster.ts';
import { runTrial } from './runner/trial.ts';

const { values, positionals } = parseArgs({ options: { 'no-move': { type: 'boolean' } }, allowPositionals: true });
const files = Number(positionals[0] ?? 20_000);
const cluster = await startHostCluster({ lans: [0] });
const host = cluster.peer(1);
const project = projectFolder(host, host.kubeconfig, 'photos');
const noise = randomBytes(1_000).toString('hex');
const nameOf = (index: number): string => `photos/${Math.floor(index / 200)}/${index}`;
/** Each is different, but compresses well, so that the repository needs little room. */
const contentsOf = (index: number): Buffer => Buffer.alloc(100_000, `${index} ${noise}`);

/** Shows the output as it comes, and has no time limit. */
async function shoal(...args: readonly string[]): Promise<string> {
  const startMs = performance.now();
  const child = host.spawn([
    'env',
    `--chdir=${project.dir}`,
    `KUBECONFIG=${host.kubeconfig}`,
    ...shoalCommand,
    ...args,
  ]);
  let output = '';
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (chunk) => (output += chunk)).pipe(process.stdout, { end: false });
  const [code] = await once(child, 'close');
  assert(code === 0, `shoal ${args.join(' ')} failed`);
  const seconds = Math.round((performance.now() - startMs) / 1000);
  console.log(`── ${args.slice(0, 2).join(' ')}: ${seconds} s, load ${loadavg()[0].toFixed(1)}`);
  return output;
}

async function directoryOf(claim: string): Promise<string> {
  const volume = await host.kubectl('-n', 'photos', 'get', 'pvc', claim, '-o', 'jsonpath={.spec.volumeName}');
  return host.ok(['find', host.dir, '-maxdepth', '3', '-path', `*/volumes/${volume}`]);
}

async function compare(root: string): Promise<void> {
  for (let index = 0; index < files; index += 1)
    assert(contentsOf(index).equals(await readFile(join(root, nameOf(index)))), `${nameOf(index)} differs`);
  const entries = readdirSync(join(root, 'photos'), { recursive: true });
  assert(entries.length === files + Math.ceil(files / 200), 'there are too many files');
  const [first, second] = ['first', 'second'].map((name) =>
    Number.parseInt(readFileSync(join(root, name), 'latin1'), 10),
  );
  assert([0, 1].includes(first - second), `the busy files are of two instants: ${first} and ${second}`);
  console.log(`── all ${files} files are equal, and the busy ones are of one instant`);
}

async function moveAndCompare(): Promise<void> {
  const checksum = 'cd /data; busybox find . -type f | busybox sort | busybox xargs busybox md5sum | busybox md5sum';
  const before = await shoal('compose', 'exec', '-T', 'app', 'sh', '-ec', checksum);
  assert(/^\w{32} +-\n$/.test(before), 'the pod gave no checksum');
  await shoal('volume', 'move', 'photos/data', '--yes');
  await host.kubectl('-n', 'photos', 'rollout', 'status', 'deployment/app');
  assert((await shoal('compose', 'exec', '-T', 'app', 'sh', '-ec', checksum)) === before, 'the move changed files');
}

/** It writes a rising number into two files. It ends with its first container, so that restored files stay as they are. */
const writer = `trap exit TERM; cd /data; if [ -e first ]; then sleep 99999 & wait; fi
for f in first second; do busybox dd if=/dev/urandom of=$$f bs=1000000 count=20; done
n=0; while :; do n=$$((n + 1)); echo $$n 1<>first; echo $$n 1<>second; sleep 0.05; done`;
const app = { image: busybox, command: ['sh', '-c', writer], restart: 'always', volumes: ['data:/data'] };
const volumes = { data: { 'x-shoal': { class: 'local', size: `${Math.ceil(files / 8) + 100}Mi` } } };

await runTrial({ cluster }, async () => {
  const key = join(host.dir, 'key');
  const destination = ['--repository', join(host.dir, 'repository'), '--key-file', key];
  const backup = join(host.dir, 'photos.backup');
  project.write({ 'compose.yaml': { services: { app }, volumes } });
  await shoal('backup', 'keygen', key);
  await shoal('backup', 'schedule', ...destination, '--at', '@yearly', '--now');
  await shoal('compose', 'up', '-d');
  const data = await directoryOf('data');
  assert(existsSync(data), "the volume's directory was not found");
  for (let index = 0; index < files; index += 1) {
    const path = join(data, nameOf(index));
    mkdirSync(dirname(path), { recursive: true });
    await writeFile(path, contentsOf(index));
  }

  const pausedSeconds = Number(/paused for (\S+) s/.exec(await shoal('backup', backup, ...destination))?.[1]);
  await shoal('volume', 'restore', 'photos/data', '--as', 'copy', '--from', backup, '--key-file', key, '--yes');
  const copy = await directoryOf('copy');
  await compare(copy);
  await host.kubectl('-n', 'photos', 'delete', 'pvc', 'copy');
  await until('the copy to be erased', () => shoal('volume', 'prune', 'photos/copy', '--yes'), 600_000);
  await until('the copy to go', () => !existsSync(copy), 600_000);

  const migrate = { image: busybox, command: ['sh', '-c', 'true'] };
  const waiting = { ...app, depends_on: { migrate: { condition: 'service_completed_successfully' } } };
  project.write({ 'compose.yaml': { services: { app: waiting, migrate }, volumes } });
  await shoal('backup', 'schedule', '--max-pause', '2s');
  assert((await shoal('compose', 'up', '-d')).includes('Took the restore point'), 'no point was taken');
  await host.ok(['rm', '-r', join(data, 'photos')]);
  await shoal('deploy', '--rollback', '--data', '--yes', '--confirm', 'photos');
  await compare(await directoryOf('data'));

  if (!values['no-move']) await moveAndCompare();
  assert(pausedSeconds <= 2, `the backup paused the pod for ${pausedSeconds} s`);
});
