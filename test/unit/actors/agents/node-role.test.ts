// Which new Nodes get the control-plane label, and what happens to cloud-provided addresses when a node's IP changes.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createRegistration } from '../../../../actors/agents/kubelet/registration.ts';
import { uninitializedTaint } from '../../../../cluster/objects/network/cloud-provider.ts';
import { controlPlaneLabel, workerLabel } from '../../../../cluster/objects/records/nodes/workers.ts';
import { witnessLabel } from '../../../../cluster/objects/records/nodes/witness.ts';
import { place } from '../../../../cluster/state/indexes.ts';
import { awaitedNodes, restoreMarkKey } from '../../../../cluster/state/backups/restore.ts';
import { emptyContents } from '../../../../cluster/state/state.ts';

const role = { [controlPlaneLabel]: '' };
const worker = { [workerLabel]: 'true' };
const metadata = (name) => ({ name, uid: name, resourceVersion: '1', annotations: { 'shoal.dev/peer-id': name } });
const node = (name, labels) => [`core/nodes//${name}`, { metadata: { ...metadata(name), labels } }];
const awaited = (name, labels, taints = []) => [
  `${awaitedNodes}//${name}`,
  { metadata: metadata(name), labels, taints },
];
const restored = [restoreMarkKey, { metadata: metadata('restore') }];

/** Returns the Node object that a peer named `new` registers in a cluster that holds `objects`. */
function register(objects, { level = 7, levelIndex = 1, ...self } = {}) {
  const state = { ...emptyContents('10.96.0.0/16'), level, levelIndex };
  for (const [key, object] of objects) place(state, key, object);
  const capacity = { cpuMilli: 1_000, memoryBytes: 2 ** 30, pods: 10 };
  let written;
  createRegistration({
    self: { id: 'new', name: 'new', labels: {}, nodeInfo: {}, capacity, kubelet: { labelsRole: true }, ...self },
    state: () => state,
    newUid: () => 'new',
    wallMs: () => 0,
    submit: ([op]) => (written = op.object),
  }).start();
  return written;
}

for (const [who, expected, objects, options] of [
  ['the first node of a new cluster', true, []],
  ['a member that joins labelled members', true, [node('a', role), node('b', worker)], { levelIndex: 90 }],
  ['a promoted worker', true, [node('a', role), node('new', worker)]],
  ['the first node after the restore of a labelled cluster', true, [restored, awaited('a', role)]],
  ['the first node after the restore of an unlabelled cluster', false, [restored, awaited('a', {})]],
  ['a member that joins partly labelled members', false, [node('a', role), node('b', {})]],
  ['a member that restarts', false, [node('a', role), node('new', {})]],
  ['the only member of an upgraded cluster', false, [], { levelIndex: 90 }],
  ['a worker', false, [node('a', role)], { labels: worker }],
  ["a worker with a restored member's name", false, [restored, awaited('new', role)], { labels: worker }],
  ['a simulated node', false, [node('a', role)], { kubelet: {} }],
]) {
  test(`${who} ${expected ? 'gets' : "doesn't get"} the control-plane label`, () => {
    assert.is(controlPlaneLabel in register(objects, options).metadata.labels, expected);
  });
}

test("a server with a restored witness's name gets its labels, but not its role", () => {
  const { labels } = register([restored, awaited('new', { [witnessLabel]: 'true', room: 'attic' })]).metadata;
  assert.equal([labels.room, witnessLabel in labels], ['attic', false]);
});

const kubelet = { cloudProvider: 'external', taints: [uninitializedTaint] };

test('a node whose IP changes drops its old address, and keeps those from the cloud provider', () => {
  const before = register([], { kubelet, hostIP: '192.0.2.1' });
  before.metadata.resourceVersion = '1';
  before.status.addresses.push({ type: 'ExternalIP', address: '203.0.113.7' });
  const addresses = (self) =>
    register([['core/nodes//new', before]], self).status.addresses.map((each) => each.address);
  assert.equal(addresses({ kubelet, hostIP: '192.0.2.2' }), ['192.0.2.2', 'new', '203.0.113.7']);
  assert.equal(addresses({ hostIP: '192.0.2.1' }), ['192.0.2.1', 'new']);
});

test('a restored node has the uninitialized taint only if it now uses a cloud provider', () => {
  const own = { key: 'own', effect: 'NoSchedule' };
  assert.equal(register([awaited('new', {}, [own])], { kubelet }).spec.taints, [own, uninitializedTaint]);
  assert.equal(register([awaited('new', {}, [own, uninitializedTaint])]).spec.taints, [own]);
});

test.run();
