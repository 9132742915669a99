// A CSI driver with its attacher, and a user whose pods pass its disks from node to node. The driver sometimes refuses,
// hangs or is away.

import { csiResources } from '../../../cluster/objects/kinds/csi.ts';
import type { VolumeAttachment } from '../../../cluster/objects/kinds/csi.ts';
import { list } from '../../../cluster/state/query.ts';
import type { Machine } from '../../world/machine.ts';
import type { SimCsi } from '../../world/ports/csi.ts';
import type { World } from '../../world/world.ts';
import type { Call, UserClient, UserOptions } from './client.ts';
import { pick } from './pick.ts';
import { inProject, maybe, patch, post, remove } from './project.ts';

const driver = 'disks.example.com';
const storageApi = '/apis/storage.k8s.io/v1';
const disks = ['disk-1', 'disk-2', 'disk-3'];
/** A call that hangs takes two minutes to time out. */
const hangMs = 125_000;
/** Longer than the attacher's rounds, or a detachment that doesn't wait for the unmount would still come after it. */
const unmountMsMax = 4_000;

export function startAttacher(client: UserClient, world: World, csi: SimCsi, options: UserOptions): void {
  const { random } = client;
  const { untilMs, nowMs } = options;
  runAttacher(client, world, csi);

  function disturb(): void {
    if (nowMs() >= untilMs) return;
    const node = csi.node(pick(random, world.machines).name);
    const trouble = pick(random, ['away', 'refuses', nowMs() + hangMs < untilMs ? 'hangs' : 'refuses'] as const);
    if (trouble === 'away') node.unregister(driver);
    else node.behave(driver, trouble);
    client.later(random.between(1_000, 10_000), () => {
      node.register({ name: driver });
      node.behave(driver, 'works');
      client.later(random.between(5_000, 60_000), disturb);
    });
  }

  const pod = (): object => ({
    metadata: { name: `user-${random.below(4)}` },
    spec: {
      terminationGracePeriodSeconds: 1,
      ...maybe(random, { securityContext: { fsGroup: 2_000 } }),
      containers: [{ name: 'main', image: 'shoal/attached:1', volumeMounts: [{ name: 'data', mountPath: '/data' }] }],
      volumes: [{ name: 'data', persistentVolumeClaim: { claimName: pick(random, disks) } }],
    },
  });

  inProject(client, options, 'attached', 'scratch', ({ attempt, path, repeat }) => {
    attempt(post(`${storageApi}/csidrivers`, { metadata: { name: driver }, spec: {} }), () => {});
    for (const name of disks) {
      const size = { storage: '1Gi' };
      const both = { accessModes: [pick(random, ['ReadWriteOnce', 'ReadWriteOncePod'])], storageClassName: 'attached' };
      const volume = { ...both, capacity: size, csi: { driver, volumeHandle: name } };
      const claim = { ...both, volumeName: name, resources: { requests: size } };
      attempt(post('/api/v1/persistentvolumes', { metadata: { name }, spec: volume }), () =>
        attempt(post(path('persistentvolumeclaims'), { metadata: { name }, spec: claim }), () => {}),
      );
    }
    repeat(1_000, 5_000, () => post(path('pods'), pod()));
    repeat(2_000, 10_000, () => ({
      ...remove(path(`pods/user-${random.below(4)}`)),
      ...maybe(random, { query: 'gracePeriodSeconds=0' }, 4),
    }));
    disturb();
  });
}

/** Registers the driver on each new machine, and carries out VolumeAttachments. It goes on after the faults. */
function runAttacher(client: UserClient, world: World, csi: SimCsi): void {
  const known = new WeakSet<Machine>();
  // Removing a machine from the cluster frees its disks, even if it still runs.
  const namesRemoved = (text: string): boolean =>
    world.plan.faults.some(
      (fault) =>
        (fault.kind === 'leave' || fault.kind === 'replace') &&
        fault.atMs <= world.heap.nowMs() &&
        text.includes(`peer-${fault.peer}`),
    );

  function nextStep({ metadata, spec: { nodeName, source }, status }: VolumeAttachment): Call | null {
    const path = `${storageApi}/volumeattachments/${metadata.name}`;
    const disk = source.persistentVolumeName ?? '';
    const { resourceVersion, deletionTimestamp, finalizers = [] } = metadata;
    if (deletionTimestamp !== undefined) {
      csi.detach(disk, nodeName);
      return patch(path, { metadata: { resourceVersion, finalizers: null } });
    }
    if (finalizers.length === 0)
      return patch(path, { metadata: { resourceVersion, finalizers: ['external-attacher/disks'] } });
    if (status?.attached === true) return null;
    csi.attach(disk, nodeName);
    return patch(`${path}/status`, {
      metadata: { resourceVersion },
      status: { attached: true, attachmentMetadata: { device: '/dev/sdb' } },
    });
  }

  function round(): void {
    for (const machine of world.machines.filter((each) => !known.has(each))) {
      known.add(machine);
      csi.node(machine.name).register({ name: driver });
      csi.node(machine.name).delayUnmounts(client.random.between(2, unmountMsMax));
    }
    const attachments = list<VolumeAttachment>(world.checker.history.state, csiResources.attachments);
    for (const call of attachments.flatMap((each) => nextStep(each) ?? [])) client.call(call, () => {});
    const twice = disks.flatMap((disk) => {
      const nodes = attachments.flatMap(({ spec }) => (spec.source.persistentVolumeName === disk ? spec.nodeName : []));
      return nodes.length > 1 ? `${disk} has VolumeAttachments on ${nodes.join(' and ')}` : [];
    });
    for (const violation of [...twice, ...csi.violations])
      world.report('attached-while-mounted', violation, namesRemoved(violation) && 'node-given-up');
    client.later(client.random.between(200, 2_000), round);
  }

  round();
}
