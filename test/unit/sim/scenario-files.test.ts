// Scenarios and their manifests, as people save them.

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { asWritten, loadScenario } from '../../../sim/scenario/file/load.ts';

/** Loads the scenario from its file, and as a search does. */
async function load(scenario, files = {}) {
  const dir = mkdtempSync(join(tmpdir(), 'shoal-scenario-'));
  try {
    for (const [name, text] of Object.entries({ ...files, 's.yaml': `nodes: [{count: 1}]\n${scenario}` })) {
      mkdirSync(dirname(join(dir, name)), { recursive: true });
      writeFileSync(join(dir, name), text);
    }
    await loadScenario(asWritten(join(dir, 's.yaml')));
    return await loadScenario(join(dir, 's.yaml'));
  } finally {
    rmSync(dir, { recursive: true });
  }
}

const yaml = (name) => `apiVersion: v1\nkind: ConfigMap\nmetadata: {name: ${name}}\n`;

test('a skipped subfolder and a missing separator are reported', async () => {
  const files = { 'app/a.yaml': yaml('a') + yaml('b'), 'app/db/c.yaml': yaml('c'), 'app/v2/a.yaml': yaml('a') };
  const { unread } = await load('manifests: [app]\nchanges: [{apply: [app/v2]}]', files);
  assert.is(unread.length, 2);
  assert.match(unread[0], 'app/db: a subfolder is read only if you name it too');
  assert.match(unread[1], /a\.yaml:1: .*b overwrites the object before it/);
});

test('a list whose lines are all commented out is empty', async () => {
  assert.equal((await load('faults:\n# - {at: 1s, kill: leader}')).faults, []);
});

test('a stream of JSON objects is read, however they are separated', async () => {
  const objects = ['a', 'b'].map((name) => ({
    apiVersion: 'v1',
    kind: 'ConfigMap',
    metadata: { name },
    data: { text: '"}{\\' },
  }));
  for (const separator of ['', ' ', '\n', '\r\n\r\n', '\n\uFEFF', '\n---\n']) {
    for (const indent of ['', '\t']) {
      const text = objects.map((object) => JSON.stringify(object, null, indent)).join(separator);
      const { manifests } = await load('manifests: [all.json]', { 'all.json': text });
      assert.equal(
        manifests.map(({ object }) => object),
        objects,
      );
    }
  }
});

test.run();
