// Runs in the guest: the README's crash test, and real servers through a power cut, with the `shoal` on the PATH.
// Its name has no ".test", or the test runner would start it on the host.

import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';

const dir = mkdtempSync(join(tmpdir(), 'shoal-package-'));
test.after(() => rmSync(dir, { recursive: true }));

const command = spawnSync('sh', ['-c', 'command -v shoal'], { encoding: 'utf8' }).stdout.trim();
const examples = join(realpathSync(command), '../../../examples/crashes');
const env = { ...process.env, NODE_OPTIONS: '', SHOAL_SUPERVISOR: '' };
const shoal = (...args) => spawnSync(command, ['sim', ...args, '--run-images'], { cwd: dir, env, encoding: 'utf8' });

test("the README's example gives its finding", () => {
  const { status, stdout, stderr } = shoal('explore', join(examples, 'notes.yaml'));
  console.log(stdout, stderr);
  assert.is(status, 1);
  assert.match(stdout, 'notes does not come back: it exits with code 1 at every start');
  assert.match(stdout, 'a kill after the truncation of /data/notes.json to 0 bytes');
});

test('its corrected twin passes', () => {
  const { status, stdout, stderr } = shoal('explore', join(examples, 'fixed.yaml'));
  console.log(stdout, stderr);
  assert.is(status, 0);
});

const nodeServer = `
const fs = require('fs');
http.createServer((request, response) => {
  if (request.url !== '/') fs.writeFileSync('value', request.url.slice(1), { flush: true });
  fs.fsyncSync(fs.openSync('.'));
  response.end(fs.existsSync('value') ? fs.readFileSync('value') : '');
}).listen(8080)`;
const asNobody = 'setpriv --reuid=65534 --regid=65534 --clear-groups';
const postgres = '/usr/lib/postgresql/15/bin';
const psql = `${postgres}/psql -qAt -h 127.0.0.1 -U nobody postgres -c`;

/** Shell commands. `read` fails until the server is up. `heldAt` matches the place of one of the last holds. */
const servers = {
  Redis: {
    serve: 'redis-server --appendonly yes --appendfsync always',
    read: 'redis-cli -e get key',
    write: 'redis-cli -e set key kept',
  },
  PostgreSQL: {
    prepare: `[ -e db ] || { chown nobody .; ${asNobody} ${postgres}/initdb --no-sync --no-locale db; sync; }; rm -f db/postmaster.pid`,
    serve: `${asNobody} ${postgres}/postgres -D db -k /tmp`,
    read: `${psql} 'create table if not exists t (value text); select value from t'`,
    write: `${psql} "insert into t values ('kept')"`,
  },
  'etcd, in Go,': {
    serve: 'ETCD_UNSUPPORTED_ARCH=arm64 etcd',
    read: 'etcdctl get key --print-value-only',
    write: 'etcdctl put key kept',
    heldAt: /\w\.\S+ in \/bin\/etcd/,
  },
  'a Node.js server': {
    serve: `node -e "${nodeServer}"`,
    read: 'busybox wget -qO- http://127.0.0.1:8080/',
    write: 'busybox wget -qO- http://127.0.0.1:8080/kept',
  },
};

// Any executable will do, since the containers have their own commands.
mkdirSync(join(dir, 'tools'));
writeFileSync(join(dir, 'tools/idle'), '#!/bin/sh\n');

for (const [name, { prepare = 'true', serve, read, write, heldAt }] of Object.entries(servers)) {
  test(`${name} serves, comes back from a power cut, and repeats with one hash`, () => {
    const script = `cd /data; ${prepare}; ${serve} &
      until sleep 1; value=$(${read}); do :; done
      ${write} >/dev/null && echo "> found \${value:-nothing}, and wrote"; wait`;
    const container = {
      name: 'c',
      image: 'tools:1',
      command: ['sh', '-c', script],
      volumeMounts: [{ name: 'data', mountPath: '/data' }],
    };
    const spec = { containers: [container], volumes: [{ name: 'data', hostPath: { path: '/srv/data' } }] };
    const scenario = {
      duration: '20s',
      nodes: [{ name: 'server' }],
      images: [{ executable: join(dir, 'tools/idle') }],
      manifests: [{ apiVersion: 'v1', kind: 'Pod', metadata: { name: 'p' }, spec }],
      faults: [{ at: '8s', kill: 'node server', for: '1s' }],
    };
    writeFileSync(join(dir, 'scenario.json'), JSON.stringify(scenario));
    const [first, second] = [1, 2].map(() => {
      const { status, stdout, stderr } = shoal('run', 'scenario.json', '-o', 'json');
      assert.is(status, 0, stderr + stdout);
      return JSON.parse(stdout);
    });
    const lines = first.output.lines.map(({ text }) => text);
    const reports = lines.filter((line) => line.startsWith('> '));
    console.log(first.trace, second.trace, first.holds, first.warnings);
    assert.equal(reports, ['> found nothing, and wrote', '> found kept, and wrote'], lines.join('\n'));
    assert.is(first.trace, second.trace);
    if (heldAt) assert.match(JSON.stringify(first.holds.last), heldAt);
  });
}

test.run();
