// Wrong network settings that an earlier release has stored. Those that are refused are in test/data/access/.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { networkConfigPath } from '../../../../cluster/objects/network/network-config.ts';
import { createOp, newborn, resources } from '../../../../cluster/objects/objects.ts';
import { createApiWorld } from './api-world.ts';

test('they stay editable, one key at a time', () => {
  const world = createApiWorld(),
    wrong = { externalSourceRange: '10.0.0.4', loadBalancer: 'None', mtu: 'auto' };
  const metadata = { namespace: 'kube-system', name: 'shoal-network' },
    birth = { uid: 'settings', nowWallMs: world.nowWallMs };
  world.write([
    createOp(
      resources.namespaces,
      newborn({ apiVersion: 'v1', kind: 'Namespace', metadata: { name: 'kube-system' } }, birth),
    ),

    createOp(resources.configMaps, newborn({ apiVersion: 'v1', kind: 'ConfigMap', metadata, data: wrong }, birth)),
  ]);
  const patch = (data: object) =>
    world.ask({
      method: 'PATCH',
      path: networkConfigPath,
      headers: { 'content-type': 'application/merge-patch+json' },
      body: new TextEncoder().encode(JSON.stringify({ data })),
    }).response.status;
  assert.is(patch({ mtu: 'automatic' }), 403, 'another wrong value');
  for (const data of [
    { takeoverPorts: '80' },
    { mtu: '1400' },
    { externalSourceRange: null },
    { clusterCIDR: '10.244.0.0/16' },
  ])
    assert.is(patch(data), 200, JSON.stringify(data));
});

test.run();
