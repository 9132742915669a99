// Deleting a collection that takes several commands.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { limits } from '../../../../cluster/limits.ts';
import { createOp, newborn, resources } from '../../../../cluster/objects/objects.ts';
import { wholeBody } from '../../../../cluster/protocol/request.ts';
import { list } from '../../../../cluster/state/query.ts';
import { createApiWorld } from './api-world.ts';

test('the answer lists every object that was there, and objects created meanwhile stay', () => {
  const world = createApiWorld(),
    count = 2 * limits.deletionsPerCommandMax + 1;
  const born = (kind, metadata) => newborn({ apiVersion: 'v1', kind, metadata }, { uid: metadata.name, nowWallMs: 0 });
  const add = (name) => createOp(resources.configMaps, born('ConfigMap', { name, namespace: 'default' }));
  world.write([createOp(resources.namespaces, born('Namespace', { name: 'default' }))]);
  for (let n = 0; n < count; n++) world.write([add(`old-${n}`)]);
  const { revision } = world.state();
  world.beforeNext = () => world.write([add('young')]);
  const { response } = world.ask({ method: 'DELETE', path: '/api/v1/namespaces/default/configmaps' });
  const { kind, metadata, items } = JSON.parse(wholeBody(response));
  assert.equal([kind, metadata.resourceVersion, items.length], ['ConfigMapList', String(revision), count]);
  assert.equal(
    list(world.state(), resources.configMaps).map((one) => one.metadata.name),
    ['young'],
  );
});

test.run();
