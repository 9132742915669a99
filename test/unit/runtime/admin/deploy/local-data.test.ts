// When data in the user's Docker or on a server stops a deployment that would start without it.

import { mkdtempSync, rmdirSync } from 'node:fs';
import { homedir, tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { dataElsewhere } from '../../../../../runtime/admin/deploy/changes/local-data.ts';
import { sourceAnnotation } from '../../../../../runtime/admin/deploy/translate/context.ts';
import { computer, runOn } from '../../../../../runtime/client/computer.ts';
import { machineIds } from '../../../../../runtime/host/machine.ts';
import { MissingProgram } from '../../../../../runtime/host/run-program.ts';

const { bootID } = machineIds();
const onLinux = bootID === '' ? test.skip : test;

const client = { list: async () => ({ items: [] }), get: async () => null };
const claimOf = (source) => ({
  metadata: { namespace: 'shop', name: 'data', annotations: { [sourceAnnotation]: source } },
});
const nodeOf = (id, runtime = 'docker', address = '127.0.0.1') => ({
  status: { addresses: [{ address }], nodeInfo: { bootID: id, containerRuntimeVersion: `${runtime}://1` } },
});
const failing = (errors) => async () => ({ code: 1, output: '', errors, timedOut: false });

/** Counts the risks and the warnings. `owner` is the project of Docker's volume, or null if there is none. */
async function findings({ source = 'volume:shop_data', owner = 'shop', nodeBootID = bootID, ...more }) {
  async function working(command) {
    const volumes = `old_shop_data shop\n${owner === null ? '' : `shop_data ${owner}\n`}shop_data2 shop`;
    const output = command.includes('volume') ? volumes : 'main_db\ncache\nmain_db';
    return { code: 0, output, errors: '', timedOut: false };
  }
  const { runProgram = working, runtime, address, claims = [claimOf(source)], ...origin } = more;
  const nodes = nodeBootID === null ? [] : [nodeOf(nodeBootID, runtime, address)];
  const { risks, warnings } = await runOn({ ...computer(), runProgram }, () =>
    dataElsewhere(client, claims, { project: 'shop', directory: '/srv/shop', nodes, ...origin }),
  );
  return { risks: risks.length, warnings: warnings.length };
}

onLinux("the project's data in a node's own Docker is a risk", async () => {
  assert.equal(await findings({}), { risks: 1, warnings: 0 });
  for (const workload of ['main-db', 'main-db-replica-2'])
    assert.equal(await findings({ source: `anonymous:${workload}:/data` }), { risks: 1, warnings: 0 });
});

test('data on another computer, or of another project, is a warning, and a fresh installation has none', async () => {
  for (const given of [{ nodeBootID: 'another' }, { nodeBootID: '' }, { nodeBootID: null }, { owner: 'blog' }])
    assert.equal(await findings(given), { risks: 0, warnings: 1 });
  assert.equal(await findings({ owner: null }), { risks: 0, warnings: 0 });
});

test("another service's data at the same path is no finding", async () => {
  assert.equal(await findings({ source: 'anonymous:tool:/data' }), { risks: 0, warnings: 0 });
});

const denied = failing('permission denied while trying to connect to the Docker daemon socket');
const stopped = [
  'Cannot connect to the Docker daemon at unix:///var/run/docker.sock. Is the docker daemon running?',
  'failed to connect to the docker API at unix:///var/run/docker.sock; check if the path is correct and if the daemon is running',
].map(failing);
const missing = () => Promise.reject(new MissingProgram('docker is not installed'));

onLinux("a node's Docker that can't be asked is a risk", async () => {
  for (const source of ['volume:shop_data', 'anonymous:main-db:/data'])
    for (const runProgram of [denied, missing, ...stopped])
      assert.equal(await findings({ source, runProgram }), { risks: 1, warnings: 0 });
  assert.equal(await findings({ runProgram: denied, runtime: 'containerd' }), { risks: 1, warnings: 0 });
});

onLinux('a hung Docker costs one timeout, and is a risk for each volume', async () => {
  const timeouts = [];
  async function runProgram(_command, { timeoutMs }) {
    timeouts.push(timeoutMs);
    return { code: null, output: '', errors: '', timedOut: true };
  }
  const claims = ['volume:shop_data', 'anonymous:main-db:/data'].map(claimOf);
  assert.equal(await findings({ claims, runProgram }), { risks: 2, warnings: 0 });
  assert.equal(timeouts, [30_000]);
});

test('a node without Docker, a computer that is no node and a preview hear nothing of a failing `docker`', async () => {
  const cases = [
    ...[missing, ...stopped].map((runProgram) => ({ runProgram, runtime: 'containerd' })),
    ...[missing, denied, ...stopped].map((runProgram) => ({ runProgram, nodeBootID: 'another' })),
    ...[missing, ...stopped].map((runProgram) => ({ runProgram, address: '192.0.2.77' })),
    { runProgram: denied, isPreview: true },
  ];
  for (const given of cases) assert.equal(await findings(given), { risks: 0, warnings: 0 });
});

/** The findings for a missing folder at `path`, which the file mounts as `source`. */
const ofFolder = (path, source, { mount, ...more } = {}) =>
  findings({
    source: `folder:${relative('/srv/shop', path)}`,
    mounts: async () => [{ type: 'bind', source, target: '/data', ...mount }],
    nodeBootID: 'another',
    ...more,
  });

test("a server's folder that has no files here is a risk", async () => {
  const risky = { risks: 1, warnings: 0 };
  assert.equal(await ofFolder('/srv/no-data', '/srv/no-data/'), risky);
  assert.equal(await ofFolder('/srv/no-data', '/srv/no-data', { nodeBootID: null }), risky);
  assert.equal(await ofFolder('/srv/no-data', '/srv/no-data', { nodes: [nodeOf(bootID), nodeOf('another')] }), risky);
  assert.equal(await ofFolder(`${homedir()}/no-data`, '~/no-data'), risky);
  const mounts = () => Promise.reject(new Error("Compose can't read the project"));
  assert.equal(await ofFolder('/srv/no-data', '../no-data', { mounts }), risky, 'if its spelling is unknown');
});

onLinux('a missing folder is no finding if it moves with the project, or is meant to start empty', async () => {
  const none = { risks: 0, warnings: 0 };
  assert.equal(await ofFolder('/srv/no-data', '../no-data'), none);
  assert.equal(await ofFolder('/srv/shop/data', '/srv/shop/data'), none);
  for (const given of [{ mount: { 'x-shoal': { kind: 'data' } } }, { isPreview: true }])
    assert.equal(await ofFolder('/srv/no-data', '/srv/no-data', given), none);
});

onLinux(
  "on the only node, a folder must be seen to be empty, since a container there can't see the host's",
  async () => {
    const path = mkdtempSync(join(tmpdir(), 'shoal-empty-'));
    const whileThere = await ofFolder(path, path, { nodeBootID: bootID }).finally(() => rmdirSync(path));
    assert.equal(whileThere, { risks: 0, warnings: 0 });
    assert.equal(await ofFolder(path, path, { nodeBootID: bootID }), { risks: 1, warnings: 0 });
  },
);

test.run();
