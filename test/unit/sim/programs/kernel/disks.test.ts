// Which mounts of a replicated claim journal their data.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createDisks } from '../../../../../sim/programs/kernel/disks.ts';

function journalsData({ annotations, attachment, ...settings } = {}) {
  // It stands for the claim, its volume and its record.
  const claim = { metadata: { annotations }, spec: { volumeName: 'v' }, attachment };
  const kernel = { nowMs: () => 0, fileSystem: 'ext4', state: () => ({ objects: { get: () => claim } }), ...settings };
  const machine = { name: 'a', engine: { mountedAt: () => undefined }, storage: { files: new Map() } };
  const spec = {
    containers: [{ name: 'c', volumeMounts: [{ name: 'data', mountPath: '/data' }] }],
    volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }],
  };
  const mount = { source: '/host/replicated/v/1', target: '/data', readOnly: false };
  return createDisks(kernel, 0).mount(machine, { metadata: {}, spec }, 'c', mount).disk.volume.journalsData;
}

test('a replicated claim journals its data, unless it opts out or an earlier release saved the run', () => {
  assert.is(journalsData(), true);
  assert.is(journalsData({ annotations: { 'shoal.dev/data-journal': 'false' } }), false);
  assert.is(journalsData({ lacksDataJournal: true }), false);
});

test("a mount follows the leader's choice, such as that for a database", () => {
  assert.is(journalsData({ attachment: { id: '1', skipsDataJournal: true } }), false);
  assert.is(journalsData({ attachment: { id: '1' }, annotations: { 'shoal.dev/data-journal': 'false' } }), true);
});

test.run();
