// Makes the sample of a release that has a compose project and a worker. It needs root, Docker and Compose.
//
//     node test/e2e/stored/project-sample.ts CHECKOUT    a checkout of that release, with its dependencies installed

import { execFileSync } from 'node:child_process';
import { cpSync, globSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { text } from 'node:stream/consumers';
import { extract, pack } from 'tar-stream';
import { until } from '../../until.ts';
import { projectFolder } from '../compose/desk.ts';
import { patienceMs } from '../host-cluster.ts';
import { samplesDir, withPeers } from './sample.ts';

/** Shoal's own image of a few kilobytes, which serves a page and has no shell. */
const helloImage = 'shoal.dev/hello:1';
const image = 'shop-app:1';

const composeFile = (version) => `services:
  db:
    image: ${image}
    volumes: [data:/data]
    mem_limit: 64m
  web:
    image: ${image}
    ports: ["8000:8080"]
    environment: {VERSION: "${version}"}
    volumes: [./settings.ini:/settings.ini:ro]
    secrets: [key]
    depends_on: [db]
volumes: {data: {}}
secrets:
  key: {file: ./key}
`;

/** A deployment stops until the file says who may connect to a port that an earlier release has opened to everyone. */
export function keepPortPublic({ dir }) {
  const path = join(dir, 'shop/compose.yaml');
  writeFileSync(path, readFileSync(path, 'utf8').replace('"8000:8080"', '"0.0.0.0:8000:8080"'));
}

/** The uid of each pod, and the id of its container. Throws unless all are ready. */
export async function runningPods(peers) {
  const { items } = await peers.api('member').json('GET', '/api/v1/pods');
  const containers = await peers.host.docker.listContainers();
  return items.map(({ metadata: { name, uid }, status }) => {
    const [{ containerID = '', ready = false } = {}] = status.containerStatuses ?? [];
    const container = containers.find(({ Id }) => containerID.endsWith(Id))?.Id;
    if (!ready || container === undefined) throw new Error(`${name} is not ready`);
    return { name, uid, container };
  });
}

const databaseOf = (peers, pods) =>
  peers.host.docker.getContainer(pods.find(({ name }) => name.startsWith('db-')).container);

export async function readNote(peers, pods) {
  const archive = await databaseOf(peers, pods).getArchive({ path: '/data/note' });
  for await (const entry of archive.pipe(extract())) return text(entry);
}

async function writeNote(peers, pods) {
  const archive = pack();
  archive.entry({ name: 'note' }, 'kept');
  archive.finalize();
  await databaseOf(peers, pods).putArchive(archive, { path: '/data' });
}

function peerFlags(name, number) {
  const ip = `127.0.0.${number}`;
  const address = ['--node-ip', ip, '--listen', `${ip}:${33442 + number}`, '--api-host', ip];
  return ['--name', name, ...address, '--api-port', String(32442 + number), '--runtime', 'docker'];
}

export async function fillCluster(peers, shoal) {
  await peers.start('member', ['start', ...peerFlags('member', 1)]);
  const token = await until('a token', () => peers.shoal('member', 'token', 'create', '--worker'), patienceMs);
  await peers.start('worker', ['join', '127.0.0.1:33443', '--token', token, ...peerFlags('worker', 2)]);
  const overrides = JSON.stringify({ spec: { nodeName: 'worker' } });
  await until('the worker', () => peers.kubectl('member', 'wait', 'node/worker', '--for=condition=Ready'), patienceMs);
  await peers.kubectl('member', 'run', 'on-worker', `--image=${helloImage}`, `--overrides=${overrides}`);
  await until('its pod', () => runningPods(peers), patienceMs);
  await peers.host.ok(['docker', 'tag', helloImage, image]);

  const folder = projectFolder(peers.host, join(peers.dir, 'member/kubeconfig'), 'shop', shoal);
  for (const version of [1, 2]) {
    folder.write({ 'compose.yaml': composeFile(version), 'settings.ini': 'colour = blue\n', key: 'a throwaway key' });
    console.log(await peers.shoal('member', 'deploy', '-f', join(folder.dir, 'compose.yaml')));
  }
  await until('the first web pod to go', async () => (await runningPods(peers)).length === 3, patienceMs);
  const pods = await runningPods(peers);
  await writeNote(peers, pods);
  cpSync(folder.dir, join(peers.dir, 'shop'), { recursive: true });
  writeFileSync(join(peers.dir, 'pods.json'), JSON.stringify(pods.map(({ name, uid }) => ({ name, uid }))));
}

/** Leaves out what only reserves disk space, and makes holes of the rest's zeros. */
function packSample(dir, file) {
  for (const path of globSync(join(dir, '*/log/{reserve,slack}-*'))) rmSync(path);
  for (const path of globSync(join(dir, '*/{log,volumes}/*'))) {
    if (statSync(path).isFile()) execFileSync('fallocate', ['--dig-holes', path]);
  }
  for (const path of globSync(join(dir, '*/settings.json'))) {
    writeFileSync(path, readFileSync(path, 'utf8').replaceAll(`"${dir}/`, '"/sample/'));
  }
  execFileSync('tar', ['-C', dir, '--sparse', '--sort=name', '--numeric-owner', '-czf', file, '.']);
}

if (import.meta.main) {
  const checkout = resolve(process.argv[2]);
  const { version } = JSON.parse(readFileSync(join(checkout, 'package.json'), 'utf8'));
  const shoal = [process.execPath, join(checkout, 'runtime/cli/shoal.ts')];
  await withPeers({ docker: true, shoal }, async (peers) => {
    await fillCluster(peers, shoal);
    await peers.stop('worker');
    await peers.stop('member');
    await peers.remove();
    packSample(peers.dir, join(samplesDir, `${version}-project.tar.gz`));
  });
}
