// Objects that release 0.1.0 stored lack later defaults. They must stay writable, and start no rollout.
// Each line of the data holds a manifest, and what that release's API stored when it was applied.

import { readFileSync } from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { get } from '../../cluster/state/query.ts';
import { createApiWorld } from './api-world.ts';

const lines = readFileSync(new URL('../data/objects-0.1.0.jsonl', import.meta.url), 'utf8').trim().split('\n');

function send(world, path, { method, type, body }) {
  const headers = { 'content-type': `application/${type}` };
  return world.ask({ method, path, query: 'fieldManager=user', headers, body: Buffer.from(JSON.stringify(body)) }).response;
}

for (const { key, path, manifest, stored } of lines.map((line) => JSON.parse(line))) {
  const writes = {
    labelled: { method: 'PATCH', type: 'merge-patch+json', body: { metadata: { labels: { a: 'b' } } } },
    'applied again': { method: 'PATCH', type: 'apply-patch+yaml', body: manifest },
    // A Job's manifest lacks the generated selector, which is immutable.
    ...manifest.kind !== 'Job' && { replaced: { method: 'PUT', type: 'json', body: manifest } },
  };
  for (const [name, write] of Object.entries(writes)) {
    test(`${key} can be ${name}`, () => {
      const world = createApiWorld();
      send(world, '/api/v1/namespaces', { method: 'POST', type: 'json', body: { metadata: { name: 'default' } } });
      assert.ok(world.write([{ op: 'create', key, object: stored }]).outcome.ok);
      const { status, body } = send(world, path, write);
      assert.is(status, 200, Buffer.from(body).toString());
      const { spec, metadata } = get(world.state(), key);
      for (const field of ['template', 'containers', 'volumes', 'clusterIP', 'ports']) {
        assert.equal(spec[field], stored.spec[field], field);
      }
      if (name === 'labelled') assert.is(metadata.generation, stored.metadata.generation);
    });
  }
}

test.run();
