// A power cut at each step of a load that leaves out the base layer leaves no broken image that counts as a spare. After
// each cut, the node fetches the interrupted image and its successor, in either order, and all files of whatever counts
// are read through the engine. Needs root, Docker and containerd.
//   ENGINE…     of docker, newer-classic, newer-containerd-store and newer-containerd (default: all). The newer ones
//               are those of Debian's testing suite
//   --step S    only this step

import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { pipeline } from 'node:stream/promises';
import { parseArgs } from 'node:util';
import { extract } from 'tar-stream';
import * as assert from 'uvu/assert';
import { printTable } from '../../bench/figures.ts';
import { currentBoot } from '../../runtime/host/proc.ts';
import { connectEngine, filesOf, openNode } from '../contract/layered-images.ts';
import { patienceMs } from '../e2e/host-cluster.ts';
import { startHosts } from '../e2e/hosts.ts';
import { enginesPath, newerPrograms } from '../newer/programs.ts';
import { until } from '../until.ts';
import { mountNewDisk } from './hosts/disks.ts';
import { fileCountOf, imageNamed, layersOf, unpackedFolders } from './partial-loads/images.ts';
import { runTrial } from './runner/trial.ts';

const engines = {
  docker: { kind: 'docker' },
  'newer-classic': { kind: 'docker', isNewer: true },
  'newer-containerd-store': { kind: 'docker', isNewer: true, hasContainerdStore: true },
  'newer-containerd': { kind: 'containerd', isNewer: true },
};
const steps = [
  'journaled',
  'sending',
  'unpacking-lower',
  'unpacking-upper',
  'loaded',
  'recorded',
  'flushed',
  'counted',
];
const { values: flags, positionals } = parseArgs({ allowPositionals: true, options: { step: { type: 'string' } } });
for (const name of positionals) assert.ok(name in engines, `the engines are ${Object.keys(engines).join(', ')}`);
assert.ok(flags.step === undefined || steps.includes(flags.step), `the steps are ${steps.join(', ')}`);
const hostPath = process.env.PATH;
const rows = [];

/** An engine and a peer's directory on a disk with a volatile cache. */
function machineOn(host, { kind, hasContainerdStore = false }) {
  const disk = mountNewDisk(join(host.dir, 'disk.img'), join(host.dir, 'disk'), '1G');
  const [root, dir] = ['engine', 'peer'].map((name) => join(disk.dir, name));
  const netns = `${basename(dirname(host.dir))}-${host.name}`;
  const pids = () => execFileSync('ip', ['netns', 'pids', netns], { encoding: 'utf8' }).match(/\d+/g) ?? [];
  let boots = 0;
  mkdirSync(dir);

  function command(run, socket) {
    const config = join(run, 'config');
    if (kind === 'containerd') {
      writeFileSync(config, 'version = 2\n');
      return ['containerd', '--config', config, '--root', root, '--state', run, '--address', socket];
    }
    writeFileSync(config, JSON.stringify({ features: { 'containerd-snapshotter': hasContainerdStore } }));
    const folders = ['--data-root', root, '--exec-root', run, '--pidfile', join(run, 'pid')];
    return [
      'dockerd',
      '--config-file',
      config,
      ...folders,
      '--host',
      `unix://${socket}`,
      '--bridge=none',
      '--iptables=false',
    ];
  }

  const machine = {
    root,
    dir,
    pids,
    async powerOn() {
      const run = join(host.dir, `run-${++boots}`);
      mkdirSync(run);
      machine.socket = join(run, 'engine.sock');
      // Its mounts end with it.
      host.spawn(['unshare', '--mount', ...command(run, machine.socket)], join(host.dir, 'engine.log'));
      await until('the socket', () => existsSync(machine.socket), patienceMs);
      machine.engine = connectEngine(kind, machine.socket);
      await until('the engine', () => machine.engine.store.list().catch(() => false), patienceMs);
    },
    async powerOff() {
      machine.engine?.close();
      for (const pid of pids()) process.kill(Number(pid), 'SIGKILL');
      await until('the processes to end', () => pids().length === 0, patienceMs);
    },
    async cutPower() {
      disk.cutPower();
      await machine.powerOff();
      disk.powerOn({ isBusy: true });
      const journal = join(dir, 'image-journal.json');
      writeFileSync(journal, readFileSync(journal, 'utf8').replaceAll(currentBoot(), 'an earlier boot'));
      await machine.powerOn();
    },
  };
  return machine;
}

/** The files that a container of the image gets, by path. */
async function containerFiles(host, { engine: { docker }, socket }, id) {
  const files = new Map();
  const entries = extract();
  async function collect() {
    for await (const entry of entries)
      files.set(entry.header.name.replace(/^\.\//, ''), Buffer.concat(await Array.fromAsync(entry)));
  }
  if (docker === undefined) {
    const script = `ctr="ctr -a $0 -n k8s.io"; mkdir -p "$2"; $ctr images mount "$1" "$2" >&2
      tar -cC "$2" .; $ctr images unmount --rm "$2" >&2`;
    const child = host.spawn(['unshare', '--mount', 'sh', '-ec', script, socket, id, join(host.dir, 'mounted')]);
    await Promise.all([pipeline(child.stdout, entries), collect(), once(child, 'close')]);
    return files;
  }
  const container = await docker.createContainer({ Image: id, Cmd: ['none'] });
  const archive = await container.export();
  await Promise.all([pipeline(archive, entries), collect()]);
  await container.remove();
  return files;
}

const expectedFiles = (layers) => layers.flatMap((layer) => filesOf(layer, fileCountOf(layer)));

/** How many unpacked files the cut has left incomplete. */
function countTornFiles(root, layers) {
  const folders = layers.flatMap((layer) => unpackedFolders(root, layer));
  const isTorn = (path, data) => existsSync(path) && !readFileSync(path).equals(data);
  return folders.flatMap((folder) =>
    expectedFiles([basename(folder)]).filter(({ path, data }) => isTorn(join(dirname(folder), path), data)),
  ).length;
}

async function play(host, machine, kind, step, order) {
  const round = `${step}-${order[0]}`;
  const { socket, root, dir } = machine;
  const script = join(import.meta.dirname, 'partial-loads/load-until.ts');
  const child = host.spawn([process.execPath, script, kind, socket, root, dir, round, step, ...machine.pids()]);
  child.stderr.pipe(process.stderr);
  const { value: line } = await createInterface({ input: child.stdout })[Symbol.asyncIterator]().next();
  assert.is(line, 'stopped', `the load has not reached the step ${step}`);
  await machine.cutPower();
  const torn = countTornFiles(root, layersOf(round).interrupted);

  const node = openNode(machine.engine, dir);
  /** Returns whether the image counts. */
  async function checkSpare(role) {
    const id = await node.findSpare(await imageNamed(round, role));
    if (id === '') return false;
    const files = await containerFiles(host, machine, id);
    const broken = expectedFiles(layersOf(round)[role]).filter(({ path, data }) => !files.get(path)?.equals(data));
    assert.is(
      broken.length,
      0,
      `after ${round}, the ${role} image counts, but ${broken.length} of its files are broken`,
    );
    return true;
  }
  assert.ok(await checkSpare('running'), 'the cut has cost the earlier image');
  const hasCounted = await checkSpare('interrupted');
  if (step === 'counted') assert.ok(hasCounted, 'the cut has cost a spare');
  for (const role of order) {
    await node.fetchSpare(await imageNamed(round, role));
    assert.ok(await checkSpare(role), `after ${round}, the ${role} image doesn't count`);
  }
  assert.ok(await checkSpare(order[0]));
  await node.close();
  return { torn, hasCounted };
}

/** The order matters most where the engine may keep a layer without an image. */
function ordersAfter(step) {
  const order = ['interrupted', 'successor'];
  return ['unpacking-upper', 'loaded'].includes(step) ? [order, order.toReversed()] : [order];
}

async function tryEngine(name) {
  const engine = engines[name];
  process.env.PATH = engine.isNewer ? `${enginesPath(newerPrograms())}:${hostPath}` : hostPath;
  console.log(name, execFileSync(engine.kind === 'docker' ? 'dockerd' : 'containerd', ['--version']).toString());
  const hosts = await startHosts({ lans: [0], docker: false });
  const [host] = hosts.all;
  const machine = machineOn(host, engine);
  const explain = () => console.log(readFileSync(join(host.dir, 'engine.log'), 'utf8').slice(-3_000));
  await runTrial({ stage: hosts, explain, beforeClose: machine.powerOff }, async () => {
    await machine.powerOn();
    const node = openNode(machine.engine, machine.dir);
    await node.fetchSpare(await imageNamed('', 'running'));
    await node.close();
    let tornInAll = 0;
    for (const step of flags.step === undefined ? steps : [flags.step]) {
      for (const order of ordersAfter(step)) {
        const { torn, hasCounted } = await play(host, machine, engine.kind, step, order);
        tornInAll += torn;
        rows.push([name, step, order[0], String(torn), hasCounted ? 'yes' : 'no']);
        console.log(rows.at(-1).join(' '));
      }
    }
    if (flags.step === undefined) assert.ok(tornInAll > 0, 'no cut has damaged a file, so nothing was tested');
  });
}

const header = ['engine', 'cut at', 'fetched first', 'torn files', 'counted at once'];
await runTrial({ report: () => printTable('Power cuts survived', header, rows) }, async () => {
  for (const name of positionals.length > 0 ? positionals : Object.keys(engines)) await tryEngine(name);
});
