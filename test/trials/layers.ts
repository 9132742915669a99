// A deployment exports, sends and loads only what has changed, from the first change on. Two members and a worker run
// two built services on a large base. The owner's Docker is on the witness, which gets no images. Then an engine is
// pruned, and the store loses a layer. Needs root, Docker and Compose.
//   --megabytes N      the size of the base (default: 350)
//   --newer            Debian testing's Docker and containerd
//   --store NAME       Docker's image store: classic (the default) or containerd
//   --runtime NAME     what runs the pods: docker (the default) or containerd
//   --buildkit         instead of the classic builder

import { randomBytes } from 'node:crypto';
import { globSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import * as assert from 'uvu/assert';
import { printTable } from '../../bench/figures.ts';
import { busybox } from '../docker.ts';
import { patienceMs, shoalCommand, startHostCluster } from '../e2e/host-cluster.ts';
import { enginesPath, newerPrograms } from '../newer/programs.ts';
import { until } from '../until.ts';
import { runTrial } from './runner/trial.ts';

const { values: flags } = parseArgs({
  options: {
    megabytes: { type: 'string', default: '350' },
    newer: { type: 'boolean' },
    store: { type: 'string', default: 'classic' },
    runtime: { type: 'string', default: 'docker' },
    buildkit: { type: 'boolean' },
  },
});
assert.ok(Number(flags.megabytes) >= 40, '--megabytes needs a number of at least 40');
if (flags.newer) process.env.PATH = `${enginesPath(newerPrograms())}:${process.env.PATH}`;

const writtenBytesMax = 20e6;
const cluster = await startHostCluster({
  lans: [0, 0, 0, 0],
  workers: 2,
  hasWitness: true,
  docker: true,
  imageStore: flags.store,
  runtime: flags.runtime,
});
const nodes = cluster.peers.slice(0, -1);
const laptop = cluster.peers.at(-1);
const [member] = nodes;
const project = join(laptop.dir, 'site');
const environment = [`KUBECONFIG=${member.kubeconfig}`, `XDG_CACHE_HOME=${laptop.dir}/cache`];
const builder = [`DOCKER_BUILDKIT=${flags.buildkit ? 1 : 0}`, 'COMPOSE_BAKE=false'];
const type = (...command) => laptop.ok(['env', '-C', project, ...environment, ...builder, ...command]);
const rows = [];

/** By all of the host's programs, and the children that they have waited for. */
async function writtenBytes(host) {
  const script = 'for pid in $(ip netns pids "$(ip netns identify)"); do cat /proc/$pid/io 2>/dev/null; done; true';
  const counts = (await host.ok(['sh', '-c', script])).matchAll(/^write_bytes: (\d+)$/gm);
  return [...counts].reduce((sum, [, bytes]) => sum + Number(bytes), 0);
}

function writeProject() {
  mkdirSync(join(project, 'base'), { recursive: true });
  // Hexadecimal digits compress about as well as programs do.
  for (let n = 0; n < Number(flags.megabytes); n++)
    writeFileSync(join(project, `base/${n}`), randomBytes(500_000).toString('hex'));
  writeFileSync(join(project, '.dockerignore'), 'base\n');
  writeFileSync(join(project, 'base/Dockerfile'), `FROM ${busybox}\nCOPY . /base\n`);
  const services = {};
  for (const name of ['web', 'api']) {
    writeFileSync(join(project, name), `FROM base\nCOPY page /page\nCOPY page /${name}\n`);
    const command = ['sh', '-c', 'trap exit TERM; sleep 3600 & wait'];
    services[name] = { build: { context: '.', dockerfile: name }, command };
  }
  // On every node, so that each has to load it.
  services.web.deploy = { replicas: nodes.length };
  writeFileSync(join(project, 'compose.yaml'), JSON.stringify({ services }));
}

/** Deploys a changed page, and returns the bytes that each host has written for it, the owner's computer last. */
async function deployChange(title) {
  const page = randomBytes(8).toString('hex');
  writeFileSync(join(project, 'page'), page);
  const before = await Promise.all(cluster.peers.map(writtenBytes));
  const startMs = performance.now();
  console.log(`\n── ${title}\n${await type(...shoalCommand, 'deploy')}`);
  const seconds = (performance.now() - startMs) / 1_000;
  // A deployment waits until the old pods have ended, but not until their objects are gone.
  const unended = '--field-selector=status.phase!=Succeeded,status.phase!=Failed';
  const pods = (await member.kubectl('-n', 'site', 'get', 'pods', unended, '-o', 'name')).split('\n');
  assert.is(pods.length, nodes.length + 1);
  for (const pod of pods) {
    const files = await member.kubectl('-n', 'site', 'exec', pod, '--', 'sh', '-c', 'cat /page /base/0 | md5sum');
    assert.is(files, await type('sh', '-c', 'cat page base/0 | md5sum'));
  }
  // An engine's files are counted once it has loaded them, which for a spare is after the deployment.
  await until('the spares', areSparesReady, patienceMs);
  const written = (await Promise.all(cluster.peers.map(writtenBytes))).map((bytes, n) => bytes - before[n]);
  rows.push([title, `${seconds.toFixed(1)} s`, ...written.map((bytes) => `${(bytes / 1e6).toFixed(1)} MB`)]);
  assert.not.match(await type('docker', 'images', '--digests'), 'shoal-export');
  return written;
}

async function areSparesReady() {
  const journals = nodes.map(({ dir }) => readFileSync(join(dir, 'shoal/runtime/image-journal.json'), 'utf8'));
  const loaded = nodes.map(({ dir }) => readFileSync(join(dir, 'shoal/runtime/pulled-images.json'), 'utf8'));
  const images = await member.kubectl('-n', 'site', 'get', 'deployments', '-o', 'jsonpath={..containers[*].image}');
  return (
    images.split(' ').every((image) => loaded.every((record) => record.includes(image))) &&
    journals.every((journal) => JSON.parse(journal).arrivals.length === 0)
  );
}

function assertSmall(written) {
  for (const [n, bytes] of written.entries()) assert.ok(bytes < writtenBytesMax, `host ${n + 1} wrote ${bytes} bytes`);
}

const header = ['deployment', 'time', 'member', 'member', 'worker', "owner's computer"];
await runTrial({ cluster, report: () => printTable('Bytes written', header, rows) }, async () => {
  writeProject();
  await type('env', 'DOCKER_BUILDKIT=0', 'docker', 'build', '--quiet', '--tag', 'base', 'base');
  await deployChange('the first');
  assertSmall(await deployChange('the first change'));
  assertSmall(await deployChange('the second change'));

  await type(...shoalCommand, 'compose', 'down', '--confirm', 'site');
  const worker = nodes.at(-1);
  const prune = 'ctr -n k8s.io images ls -q | grep -e loaded -e ^sha256 | xargs ctr -n k8s.io images rm --sync';
  await worker.ok(['sh', '-c', flags.runtime === 'containerd' ? prune : 'docker system prune --all --force']);
  const [first, second, pruned, owner] = await deployChange("after pruning the worker's engine");
  assertSmall([first, second, owner]);
  assert.ok(pruned > 1e6 * Number(flags.megabytes));

  const blobs = nodes.flatMap(({ dir }) => globSync(`${dir}/shoal/image-store/*.zst`));
  const large = blobs.filter((path) => statSync(path).size > 1e7);
  for (const path of large) rmSync(path);
  // Any push makes the nodes look at their disks.
  await type(...shoalCommand, 'image', 'push', busybox, '--as', 'small:1');
  const isLost = ({ repository, copies }) => !repository.includes('site') || copies.length === 0;
  const list = async () => JSON.parse(await member.kubectl('get', '--raw', '/apis/images.shoal.dev/v1/images')).items;
  await until('the loss to be noticed', async () => (await list()).every(isLost), patienceMs);
  await deployChange('after the store has lost the base');
  assertSmall(await deployChange('the next change'));
});
