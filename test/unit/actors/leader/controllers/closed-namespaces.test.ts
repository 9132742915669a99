// Whom a closed project admits to a service on a shared network.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { closedNamespacesController } from '../../../../../actors/leader/controllers/network/closed-namespaces.ts';
import { withMembers } from '../../../../../cluster/objects/network/shared-networks.ts';
import { matchesSelector } from '../../../../../cluster/objects/selector.ts';
import { createAll, createWorld } from '../leader-world.ts';

test('a shared network admits the open projects, which may not have recorded their networks', () => {
  const world = createWorld();
  const metadata = { name: 'shop', labels: { 'shoal.dev/closed': 'incoming' } };
  const members = [{ network: 'bus', service: 'api', isExternal: true }];
  createAll(world, [withMembers({ apiVersion: 'v1', kind: 'Namespace', metadata }, members)]);
  const key = 'networking.k8s.io/networkpolicies/shop/shoal.closed.network.bus';
  const { steps } = closedNamespacesController.reconcile(world.state, key, { newUid: () => 'policy', nowWallMs: 0 });
  const [{ from }] = steps[0].ops[0].object.spec.ingress;
  const admits = (labels) => from.some(({ namespaceSelector }) => matchesSelector(namespaceSelector, labels));
  const labelled = ['false', 'incoming', 'true'].map((value) => ({ 'shoal.dev/closed': value }));
  assert.equal([{}, ...labelled].map(admits), [true, true, false, false]);
});

test.run();
