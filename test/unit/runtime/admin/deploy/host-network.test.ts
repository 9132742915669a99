// A service that is new on the host's network, for a user who may not list the nodes.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { hostNetworkFindings } from '../../../../../runtime/admin/deploy/changes/host-network.ts';

const workload = { spec: { template: { spec: { hostNetwork: true, containers: [{ name: 'turn' }] } } } };
const units = [{ name: 'turn', workload }];

function counts({ hasPublicNode, before = [], oneOff, service }) {
  const project = { services: { turn: { network_mode: 'host', ...service } } };
  const facts = { installed: [], nodes: [], hasPublicNode };
  const { refusals, warnings } = hostNetworkFindings({ project, oneOff }, { units, before, facts });
  return [refusals.length, warnings.length];
}

test('the cluster says whether it has a public node, and an older one leads to a warning', () => {
  assert.equal(counts({ hasPublicNode: true }), [1, 0]);
  assert.equal(counts({ hasPublicNode: false }), [0, 0]);
  assert.equal(counts({}), [0, 1]);
});

test('consent, an earlier deployment and a one-off command pass', () => {
  for (const more of [{ service: { 'x-shoal': { public: true } } }, { before: units }, { oneOff: 'turn' }])
    for (const hasPublicNode of [true, undefined]) assert.equal(counts({ hasPublicNode, ...more }), [0, 0]);
});

test.run();
