// Real Traefik must accept every setting that a site may have, since one unknown field costs all sites their middlewares.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { fileOf } from '../../actors/leader/controllers/ingress/middlewares.ts';
import {
  checkedMiddleware,
  middlewareKinds,
  traefikMiddleware,
} from '../../cluster/objects/network/site-middlewares.ts';
import { isAvailable } from '../trials/runner/needs.ts';
import { until } from '../until.ts';

const hasTraefik = isAvailable('traefik');
if (!hasTraefik) console.log('SKIP the middlewares need traefik');

const awkward = String.raw`{{ env "HOME" }} \{{{ "a": [b], # 'c' \u0041 \\`;
const samples = [awkward, 'true', '2', '/a', 'https', 'https://a.example/', '10.0.0.0/8', 'ada:hash'];

function withEverySetting(kind) {
  const entries = Object.entries(middlewareKinds[kind].settings).map(([name, type]) => [
    name.replace('*', 'X-Name'),
    samples.find((sample) => type.read(sample) !== undefined),
  ]);
  return traefikMiddleware(checkedMiddleware({ kind, settings: Object.fromEntries(entries) }));
}

async function freePort() {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address();
  await once(server.close(), 'close');
  return port;
}

(hasTraefik ? test : test.skip)("Traefik reads every setting of a site's middlewares as it was written", async () => {
  const middlewares = Object.keys(middlewareKinds).map((kind) => [kind, withEverySetting(kind)]);
  const dir = mkdtempSync(join(tmpdir(), 'shoal-middlewares-'));
  writeFileSync(join(dir, 'middlewares.yaml'), fileOf(middlewares, true));
  const address = `127.0.0.1:${await freePort()}`;
  const flags = ['--global.checknewversion=false', '--api.insecure', `--entrypoints.traefik.address=${address}`];
  const traefik = spawn('traefik', [...flags, `--providers.file.directory=${dir}`], { stdio: 'inherit' });
  const read = () => fetch(`http://${address}/api/rawdata`).then((response) => response.json());
  try {
    const loaded = await until(
      'Traefik to read the file',
      async () => (await read().catch(() => ({}))).middlewares?.['headers@file'] && read(),
      120_000,
    );
    for (const [kind, { [kind]: settings }] of middlewares)
      for (const [name, value] of Object.entries(settings)) {
        const found = loaded.middlewares[`${kind}@file`][kind][name];
        assert.equal(found, /^(period|initialInterval)$/.test(name) ? `${value}s` : value, `${kind}.${name}`);
      }
  } finally {
    traefik.kill('SIGKILL');
    rmSync(dir, { recursive: true });
  }
});

test.run();
