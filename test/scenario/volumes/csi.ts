// A simulated cluster with a CSI driver on every node. Its attacher runs whenever a scenario lets time pass, and a
// scenario fails as soon as a disk is detached while mounted, or mounted while detached.

import * as assert from 'uvu/assert';
import { list } from '../../../cluster/state/query.ts';
import { createSimCsi } from '../../../sim/world/ports/csi.ts';
import { accepted, calmPlan, createScene, isReady } from '../world.ts';

export const driver = 'disks.example.com';
export const core = '/api/v1/namespaces/default',
  storageApi = '/apis/storage.k8s.io/v1';

/** With `workers`, the last nodes are workers, and the cluster has keys to sign tokens. */
export function csiCluster({ spec = {}, node = () => ({}), seed = 1, workers = 0 } = {}) {
  const plan = calmPlan(seed, 3, workers === 0 ? {} : { workers, setup: { authority: 'fresh', etcFiles: true } });
  const csi = createSimCsi(),
    scene = createScene(plan, { csi });
  for (const number of [1, 2, 3]) csi.node(`peer-${number}`).register({ name: driver, ...node(number) });
  scene.form();
  const all = (resource) => list(scene.world.checker.history.state, resource);
  const attachments = () => all('storage.k8s.io/volumeattachments');
  /** Peer 1 is never lost. */
  const call = (method, path, body) => scene.call(1, method, path, body);
  const create = (path, object) => accepted(call('POST', path, object), 201);
  const patch = (path, change) => accepted(call('PATCH', path, change), 200);
  const pod = (name) => scene.pods().find(({ metadata }) => metadata.name === name);

  function runAttacher() {
    for (const {
      metadata,
      spec: { nodeName, source },
      status,
    } of attachments()) {
      const path = `${storageApi}/volumeattachments/${metadata.name}`,
        handle = `disk-${source.persistentVolumeName}`;
      if (metadata.deletionTimestamp !== undefined) {
        csi.detach(handle, nodeName);
        call('PATCH', path, { metadata: { finalizers: null } });
      } else if (
        !status.attached &&
        call('PATCH', path, { metadata: { finalizers: ['external-attacher/disks'] } }).status === 200
      ) {
        csi.attach(handle, nodeName);
        call('PATCH', `${path}/status`, { status: { attached: true, attachmentMetadata: { device: '/dev/sdb' } } });
      }
    }
    assert.equal(csi.violations, []);
  }

  function until(what, condition, ms = 10_000) {
    const fromMs = scene.nowMs();
    for (runAttacher(); !condition(); runAttacher()) {
      if (scene.nowMs() - fromMs > ms) throw new Error(`${what}: not within ${ms} ms\n${events()}`);
      scene.pass(50);
    }
  }

  const events = () =>
    all('core/events')
      .map(({ involvedObject, reason, message }) => `${involvedObject.name} ${reason}: ${message}`)
      .join('\n');
  create(`${storageApi}/csidrivers`, { metadata: { name: driver }, spec });
  return {
    ...scene,
    csi,
    all,
    call,
    create,
    patch,
    pod,
    until,
    events,
    attachedTo: () =>
      attachments()
        .map(({ spec: { nodeName } }) => nodeName)
        .sort(),
    /** The calls that reached drivers since the last look. */
    calls: () =>
      csi.calls
        .splice(0)
        .map(({ node: at, call: what, mount }) => `${at} ${what} ${mount.pod === null ? 'staged' : 'published'}`),
    pass(ms) {
      const endMs = scene.nowMs() + ms;
      until('time', () => scene.nowMs() >= endMs, 2 * ms);
    },
    ready: (name, ms) => until(`${name} is ready`, () => pod(name) !== undefined && isReady(pod(name)), ms),
    gone: (name, ms) => until(`${name} is gone`, () => pod(name) === undefined, ms),
    /** A claim and the volume that it is bound to. */
    claim(name, { source = {}, ...more } = {}) {
      const shared = { accessModes: ['ReadWriteOnce'], storageClassName: 'disks', ...more };
      const { mountOptions: _, ...claimed } = shared;
      create('/api/v1/persistentvolumes', {
        metadata: { name },
        spec: { ...shared, capacity: { storage: '1Gi' }, csi: { driver, volumeHandle: `disk-${name}`, ...source } },
      });
      create(`${core}/persistentvolumeclaims`, {
        metadata: { name },
        spec: { ...claimed, volumeName: name, resources: { requests: { storage: '1Gi' } } },
      });
    },
    /** `volume` is a claim's name, or a volume source. */
    run(name, number, volume, { container = { volumeMounts: [{ name: 'data', mountPath: '/data' }] }, ...more } = {}) {
      const source = typeof volume === 'string' ? { persistentVolumeClaim: { claimName: volume } } : volume;
      create(`${core}/pods`, {
        metadata: { name },
        spec: {
          ...(number && { nodeSelector: { 'kubernetes.io/hostname': `peer-${number}` } }),
          terminationGracePeriodSeconds: 1,
          ...more,
          volumes: [{ name: 'data', ...source }],
          containers: [{ name: 'app', image: 'shoal/app:1', ...container }],
        },
      });
    },
    remove: (name, force = false) =>
      accepted(scene.call(1, 'DELETE', `${core}/pods/${name}`, undefined, force ? 'gracePeriodSeconds=0' : ''), 200),
  };
}
