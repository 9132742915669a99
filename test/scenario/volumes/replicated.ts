// A simulated cluster with one database on a replicated volume. Its pod writes all the time, and the world's checks
// fail a scenario as soon as a synced write is lost.

import { volumeRecords } from '../../../cluster/objects/records/volumes/replicated-volume.ts';
import { list } from '../../../cluster/state/query.ts';
import { volumeHealth } from '../../../cluster/state/volumes/replicated-volumes.ts';
import { accepted, calmPlan, createScene, isReady } from '../world.ts';

export const sets = '/apis/apps/v1/namespaces/default/statefulsets';
export const podPath = '/api/v1/namespaces/default/pods/db-0';
export const claims = '/api/v1/namespaces/default/persistentvolumeclaims';

export const claimSpec = (storageClassName = 'replicated', storage = '1Gi') => ({
  storageClassName,
  accessModes: ['ReadWriteOnce'],
  resources: { requests: { storage } },
});

export function workload(node, volumes = []) {
  const labels = { app: 'db' };
  const preference = {
    matchExpressions: [{ key: 'kubernetes.io/hostname', operator: 'In', values: [`peer-${node}`] }],
  };
  const spec = {
    affinity: { nodeAffinity: { preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 100, preference }] } },
    terminationGracePeriodSeconds: 1,
    volumes,
    containers: [{ name: 'db', image: 'shoal/db:1', volumeMounts: [{ name: 'data', mountPath: '/data' }] }],
  };
  return { selector: { matchLabels: labels }, template: { metadata: { labels }, spec } };
}

/** `prepare` runs once the cluster has formed. Peer 1 leads. */
export function cluster({ peers = 3, workers, seed = 1, plan = {}, volumeTasks, nodes, prepare = () => {} } = {}) {
  const scene = createScene(calmPlan(seed, peers, workers === undefined ? plan : { ...plan, workers }), {
      volumeTasks,
      nodes,
    }),
    { world } = scene;
  const state = () => world.checker.history.state;
  const record = () => list(state(), volumeRecords)[0];
  const health = () => record() && volumeHealth(state(), record()).health;
  const acknowledged = () => (record() === undefined ? 0 : world.replication.acknowledged(record().metadata.name));
  world.replication.writeUntil(Infinity);
  scene.form();
  prepare(scene);
  return {
    ...scene,
    state,
    record,
    health,
    acknowledged,
    events: () =>
      list(state(), 'core/events')
        .map(({ reason, message }) => `${reason}: ${message}`)
        .join('\n'),
    inSync: () =>
      record()
        .copies.filter(({ inSync }) => inSync)
        .map(({ node }) => node)
        .sort(),
    running: () => world.checker.containers.live().map(({ container }) => container.id),
    files: () => world.machines.map(({ engine }) => engine.files.size),
    healthy: (ms = 30_000) =>
      scene.until('a healthy volume', () => health() === 'Healthy' && record().phase === 'open', ms),
    /** Waits until more writes are acknowledged than can be under way. */
    writes(ms = 30_000) {
      const goal = acknowledged() + 8;
      return scene.until('writes', () => acknowledged() >= goal && scene.pods().some(isReady), ms);
    },
  };
}

export function database({ node = 2, className, storage, ...options } = {}) {
  const scene = cluster(options);
  const spec = {
    ...workload(node),
    volumeClaimTemplates: [{ metadata: { name: 'data' }, spec: claimSpec(className, storage) }],
  };
  // Nodes report their engine once there is a claim. A pod that came with it would go to the first to report.
  const metadata = { name: 'data-db-0', labels: spec.selector.matchLabels };
  accepted(scene.call(1, 'POST', claims, { metadata, spec: claimSpec(className, storage) }), 201);
  scene.pass(1_000);
  accepted(scene.call(1, 'POST', sets, { metadata: { name: 'db' }, spec }), 201);
  if (options.starts !== false) scene.writes();
  return scene;
}
