// When data in the user's Docker stops a deployment that would start without it.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { dataElsewhere } from '../../../../../runtime/admin/deploy/changes/local-data.ts';
import { sourceAnnotation } from '../../../../../runtime/admin/deploy/translate/context.ts';
import { computer, runOn } from '../../../../../runtime/client/computer.ts';
import { machineIds } from '../../../../../runtime/host/machine.ts';

const { bootID } = machineIds();
const onLinux = bootID === '' ? test.skip : test;

/** Counts the risks and the warnings. `owner` is the project of Docker's volume, or null if there is none. */
async function findings({ source = 'volume:shop_data', owner = 'shop', nodeBootID = bootID }) {
  async function runProgram(command) {
    const output = command.join(' ').includes('.Labels') ? `shop_data ${owner}` : 'main_db\ncache\nmain_db';
    return { code: owner === null ? 1 : 0, output, errors: '', timedOut: false };
  }
  const client = { list: async () => ({ items: [] }), get: async () => null };
  const claim = { metadata: { namespace: 'shop', name: 'data', annotations: { [sourceAnnotation]: source } } };
  const nodes = nodeBootID === null ? [] : [{ status: { nodeInfo: { bootID: nodeBootID } } }];
  const { risks, warnings } = await runOn({ ...computer(), runProgram }, () =>
    dataElsewhere(client, [claim], { project: 'shop', directory: '/srv/shop', nodes }),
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

test.run();
