// `shoal volume salvage`, `prune` and `repair`, run against a simulated cluster through a plain HTTP server.

import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { mock } from 'node:test';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { prune, salvage } from '../../../runtime/cli/volume/volume-salvage.ts';
import { dismiss } from '../../../runtime/cli/volume/volume-dismiss.ts';
import { repair } from '../../../runtime/cli/volume/volume-repair.ts';
import { compare, list } from '../../../runtime/cli/volume/volume.ts';
import { badSector, coldBlock } from '../../../sim/world/ports/replicated/store.ts';
import { claims, database, sets, workload } from './replicated.ts';
import { accepted } from '../world.ts';
import { beforeAll } from '../../before-all.ts';

const dir = mkdtempSync(join(tmpdir(), 'shoal-volume-commands-')),
  flags = { kubeconfig: join(dir, 'kubeconfig'), namespace: 'default', output: 'text', yes: true, context: 'test' };
let scene;

const server = createServer(async (request, response) => {
  const [path, query] = request.url.split('?'),
    body = await text(request);
  const { status, object } = scene.call(1, request.method, path, body === '' ? undefined : JSON.parse(body), query);
  scene.pass(500);
  response.writeHead(status).end(JSON.stringify(object));
});

beforeAll(test, async () => {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const cluster = { server: `http://127.0.0.1:${server.address().port}` };
  const config = {
    'current-context': 'test',
    contexts: [{ name: 'test', context: { cluster: 'test', user: 'test' } }],
    clusters: [{ name: 'test', cluster }],
    users: [{ name: 'test', user: {} }],
  };
  writeFileSync(flags.kubeconfig, JSON.stringify(config));
});
test.after(() => {
  server.close();
  rmSync(dir, { recursive: true });
});

/** What the command prints, followed by its error. */
async function outputOf(command) {
  const log = mock.method(console, 'log', () => {});
  const error = await command().then(
    () => '',
    ({ message }) => `error: ${message}`,
  );
  log.mock.restore();
  return [...log.mock.calls.map((call) => call.arguments[0]), error].join('\n');
}

test('a deleted volume is listed, pruned to one file, and salvaged into a new claim', async () => {
  scene = database();
  const volume = scene.record().metadata.name,
    path = `/api/v1/persistentvolumes/${volume}`;
  const [first, ...others] = scene.record().copies.map(({ node, id }) => `${node}:${volume}.${id}`);
  assert.match(await outputOf(() => salvage('data-db-0', flags)), /pick a copy with --from:\n {2}peer-\d \(InSync/);
  accepted(scene.call(1, 'PATCH', path, { spec: { persistentVolumeReclaimPolicy: 'Retain' } }), 200);
  for (const each of [`${sets}/db`, `${claims}/data-db-0`, path]) accepted(scene.call(1, 'DELETE', each), 200);
  scene.pass(20_000);
  assert.match(await outputOf(() => list(undefined, flags)), new RegExp(`${first} +1Gi .* Retained`));

  assert.match(await outputOf(() => prune([volume], flags)), 'error: this would delete the last good copy');
  assert.match(await outputOf(() => prune(others, flags)), 'Deleted 2 files.');
  assert.match(await outputOf(() => salvage('Not_Valid', { ...flags, from: first })), /error: .* is invalid/);
  assert.match(await outputOf(() => salvage('back', { ...flags, from: first })), 'Salvaged back.');
  const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: 'back' } }];
  accepted(scene.call(1, 'POST', sets, { metadata: { name: 'db' }, spec: workload(2, volumes) }), 201);
  scene.writes();
  scene.healthy();
  assert.match(
    await outputOf(() => salvage('other', { ...flags, from: first })),
    'run `shoal volume salvage default/back`',
  );
});

test('`shoal volume salvage` fails if the salvaged copy turns out to be missing', async () => {
  scene = database();
  const { metadata, copies } = scene.record();
  accepted(scene.call(1, 'DELETE', `${sets}/db`), 200);
  scene.until('the unmount', () => scene.record().attachment === null && scene.record().phase === 'open', 30_000);
  // Delete the copy's file. Its storage daemon has the file open, so the loss shows only when the daemon restarts.
  const { engine } = scene.world.machine(3);
  engine.files.delete(`${metadata.name}/${copies.find(({ node }) => node === 'peer-3').id}`);
  const { call } = scene;
  scene.call = (peer, method, path, body, query) => {
    if (body?.dryRun === false) engine.kill('store');
    return call(peer, method, path, body, query);
  };
  const output = await outputOf(() => salvage('data-db-0', { ...flags, from: 'peer-3' }));
  assert.match(output, 'error: the salvage was undone, because the copy on node peer-3 is missing');
  assert.not.match(output, 'Salvaged');
});

test('`shoal volume repair --accept-loss` gives up a sector that no copy can read', async () => {
  scene = database();
  scene.healthy();
  const acceptLoss = () => repair('data-db-0', { ...flags, acceptLoss: true });
  assert.match(await outputOf(acceptLoss), 'error: data-db-0 has no sectors that are known to be lost');
  const files = scene.world.machines.flatMap(({ engine }) => [...engine.files.values()]);
  for (const { blocks, durable } of files) blocks[coldBlock] = durable[coldBlock] = badSector;
  assert.match(await outputOf(() => compare('data-db-0', flags)), 'error: there are unreadable sectors on peer-');
  scene.until('the failed repair', () => scene.record().unrepaired, 20_000);
  assert.match(await outputOf(() => repair('data-db-0', flags)), 'to replace them with zeros, pass --accept-loss');
  assert.match(await outputOf(acceptLoss), 'Replaced the lost sectors of data-db-0.');
  assert.ok(files.every(({ durable }) => durable[coldBlock] === 0));
  scene.healthy();
});

test('`shoal volume dismiss` says so if nothing is in doubt', async () => {
  scene = database();
  scene.healthy();
  assert.match(await outputOf(() => dismiss('data-db-0', flags)), 'None of the data of data-db-0 is in doubt.');
});

test.run();
