// Runs the service and its clients on three test hosts.

import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { Readable } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { pack } from 'tar-stream';
import { finished } from '../../../test/docker.ts';
import { image, manifests } from './settings.ts';

const source = (name) => join(import.meta.dirname, name);

export async function importService(cluster) {
  const first = cluster.peer(1);
  const program = join(first.dir, 'service');
  execFileSync('gcc', ['-O2', '-static', '-pthread', '-o', program, source('service.c'), '-lm']);
  for (const { docker } of cluster.peers) {
    const files = pack();
    files.entry({ name: 'service', mode: 0o755 }, readFileSync(program));
    files.finalize();
    await finished(docker, await docker.importImage(Readable.from(files), { repo: image }));
  }
}

/** Replaces what was deployed before. */
export async function deploy(cluster, those) {
  const first = cluster.peer(1);
  await first.kubectl(
    'delete',
    'deployments,services',
    '--field-selector=metadata.name!=kubernetes',
    '--cascade=foreground',
  );
  await first.apply(...those.flatMap(manifests));
  await sleep(Math.max(...those.map(({ startupSeconds }) => startupSeconds)) * 1000);
  await cluster.readyPods('app', those.length * 3);
}

export async function sendLoad(cluster, those, seconds, meanwhile = async () => {}) {
  const first = cluster.peer(1);
  const { items } = JSON.parse(await first.kubectl('get', 'services', '-o', 'json'));
  const clients = those.map((each) => ({
    ...each,
    host: items.find(({ metadata }) => metadata.name === each.name).spec.clusterIP,
  }));
  const child = first.spawn([process.execPath, source('clients.ts'), JSON.stringify({ clients, seconds })]);
  child.stderr.pipe(process.stderr);
  const exited = once(child, 'exit');
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  await lines.next();
  await meanwhile();
  const { value } = await lines.next();
  await exited;
  return JSON.parse(value);
}
