// `shoal access grant` on a kubeconfig that its peer rewrites.

import { once } from 'node:events';
import fs from 'node:fs';
import { createServer } from 'node:http';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { grant } from '../../../../runtime/cli/access.ts';

test('a member may join between any two readings of the kubeconfig', async () => {
  const refusal = JSON.stringify({ kind: 'Status', message: 'the request arrived' });
  const server = createServer((_, response) => response.writeHead(403).end(refusal)).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const dir = fs.mkdtempSync(join(tmpdir(), 'shoal-access-')),
    kubeconfig = join(dir, 'kubeconfig');
  const cluster = { server: `http://127.0.0.1:${server.address().port}`, 'certificate-authority-data': 'Y2E=' };
  const users = [{ name: 'admin', user: { 'client-certificate-data': 'Y2E=', 'client-key-data': 'Y2E=' } }],
    contexts = [];
  function addMember() {
    contexts.push({ name: `peer-${contexts.length + 1}`, context: { cluster: 'shoal', user: 'admin' } });
    fs.writeFileSync(kubeconfig, JSON.stringify({ clusters: [{ name: 'shoal', cluster }], users, contexts }));
  }
  addMember();
  const { readFileSync } = fs;
  fs.readFileSync = (path, options) => {
    if (path === kubeconfig) addMember();
    return readFileSync(path, options);
  };
  syncBuiltinESMExports();
  try {
    const flags = { kubeconfig, context: 'peer-1', role: 'view', ttl: 600_000, output: '-' };
    const outcome = await grant('ada', flags).catch(String);
    assert.match(outcome, 'the request arrived', outcome);
    assert.ok(contexts.length > 2, 'members joined');
  } finally {
    server.close();
    fs.rmSync(dir, { recursive: true });
  }
});

test.run();
