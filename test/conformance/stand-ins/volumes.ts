// Stand-ins for volumes and claims of a CSI driver that is not installed.

import { expect } from './expect.ts';
import { namesOf, podSpec } from './objects.ts';
import { standIn } from './stand-in.ts';

const driver = 'absent.example.com';

/** Creates a volume and a claim that fits it, and returns their targets, the claim first. */
async function createPair(t) {
  const metadata = { generateName: 'test-', labels: t.labels };
  const common = { accessModes: ['ReadWriteOnce'], storageClassName: t.namespace };
  const size = { storage: '2Gi' };
  const volume = await t.create('persistentvolumes', {
    metadata,
    spec: { ...common, capacity: size, csi: { driver, volumeHandle: 'test' } },
  });
  const claim = await t.create('persistentvolumeclaims', {
    metadata,
    spec: { ...common, resources: { requests: size } },
  });
  return [`persistentvolumeclaims/${claim.metadata.name}`, `persistentvolumes/${volume.metadata.name}`];
}

const selectionOf = (t, target) => `${target.split('/')[0]}?${t.selector}`;

standIn(
  '[sig-storage] PersistentVolumes CSI Conformance should run through the lifecycle of a PV and a PVC',
  async (t) => {
    const patch = { metadata: { labels: { patched: 'yes' } } };
    for (const target of await createPair(t)) {
      const [
        {
          metadata: { uid },
        },
      ] = await t.list(selectionOf(t, target));
      expect(target, await t.patch(target, patch, 'strategic'), patch);
      expect(target, await t.get(target), { metadata: { uid } });
      await t.delete(target);
      await t.disappears(target);
    }
    for (const target of await createPair(t)) {
      const updated = await t.update(target, ({ metadata }) => (metadata.labels.updated = 'yes'));
      expect('in all namespaces', await t.list(t.pathOf(selectionOf(t, target), '')), [
        { metadata: { labels: updated.metadata.labels } },
      ]);
      await t.delete(selectionOf(t, target));
      await t.disappears(target);
    }
  },
);

standIn('[sig-storage] PersistentVolumes CSI Conformance should apply changes to a pv/pvc status', async (t) => {
  const [claim, volume] = (await createPair(t)).map((target) => `${target}/status`);
  expect('the claim', await t.get(claim), { status: { phase: /^(Pending|Bound)$/ } });
  expect('the volume', await t.get(volume), { status: { phase: /^(Pending|Available|Bound)$/ } });
  const [patched, updated] = ['Patched', 'Updated'].map((word) => ({ reason: `Test ${word}`, message: word }));
  const conditions = (note) => ({ conditions: [{ type: note.message, status: 'True', ...note }] });
  for (const [target, statusOf] of [
    [claim, conditions],
    [volume, (note) => note],
  ]) {
    expect(`${target} as patched`, await t.patch(target, { status: statusOf(patched) }), { status: statusOf(patched) });
    expect(`${target} as updated`, await t.update(target, ({ status }) => Object.assign(status, statusOf(updated))), {
      status: statusOf(updated),
    });
  }
});

standIn('[sig-storage] CSIInlineVolumes should support CSIVolumeSource in Pod API', async (t) => {
  const volumes = [
    { name: 'one', csi: { driver } },
    { name: 'two', csi: { driver, fsType: 'ext4', readOnly: true } },
  ];
  const volumeMounts = volumes.map(({ name }) => ({ name, mountPath: `/mnt/${name}` }));
  const pod = {
    metadata: { name: 'a' },
    spec: podSpec(t, { volumeMounts }, { volumes, automountServiceAccountToken: false }),
  };
  const { uid } = (await t.create('pods', pod)).metadata;
  expect('a second create', await t.send('POST', 'pods', pod), { body: { reason: 'AlreadyExists' } });
  expect('as read', await t.get('pods/a'), { metadata: { uid }, spec: { volumes } });
  expect('as listed', namesOf(await t.list('pods')), ['a']);
  const patch = { metadata: { annotations: { patched: 'yes' } } };
  expect('as patched', await t.patch('pods/a', patch), patch);
  await t.delete('pods/a');
  await t.disappears('pods/a');
});
