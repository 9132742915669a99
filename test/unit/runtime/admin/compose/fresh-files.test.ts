// Tests how `shoal compose start` and `restart` refresh the cluster's copies of mounted files.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { prepareFreshFiles } from '../../../../../runtime/admin/compose/fresh-files.ts';
import { askCluster, surroundingsOf } from '../../../../../runtime/admin/deploy/surroundings.ts';
import { objectsOf, translate } from '../../../../../runtime/admin/deploy/translate/translate.ts';
import { beforeAll } from '../../../../before-all.ts';

let directory;
beforeAll(test, () => void (directory = mkdtempSync(join(tmpdir(), 'shoal-files-'))));
test.after(() => rmSync(directory, { recursive: true }));

test('a restart copies an edited private file exactly as a deployment would', async () => {
  const path = join(directory, 'key');
  const file = {
    name: 'shop',
    services: { app: { secrets: [{ source: 'key', uid: '33' }] } },
    secrets: { key: { file: path } },
  };
  const compose = {
    directory,
    allServices: async () => ['app'],
    blankVariables: async () => [],
    templates: async () => file,
    valuesOf: async () => ({}),
  };
  const installed = [];
  const written = [];
  const client = {
    get: async () => null,
    list: async ({ kind }) => ({ items: installed.filter((each) => each.kind === kind) }),
    request: async () => ({ level: 7, nodes: [] }),
    apply: async (object) => written.push(object),
    patch: async (_object, patch) => written.push(patch),
  };
  async function planWith(text) {
    writeFileSync(path, text, { mode: 0o600 });
    return translate(file, await surroundingsOf(compose, file, await askCluster(client, 'shop'))).plan;
  }
  const first = await planWith('old');
  installed.push(...objectsOf(first));
  const [{ secrets, workload }] = (await planWith('new')).units;

  const project = { client, name: 'shop', namespace: 'shop', compose, file };
  const refresh = await prepareFreshFiles(project, [{ workloads: [first.units[0].workload] }], assert.unreachable);
  await refresh();
  const [secret, patch] = written;
  assert.match(Object.keys(secret.data)[0], '-owner-33-');
  assert.equal([secret], secrets);
  assert.equal(patch.spec.template.spec.volumes, workload.spec.template.spec.volumes);
});

test.run();
