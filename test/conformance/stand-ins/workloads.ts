// Stand-ins for Deployments, ReplicaSets, StatefulSets and DaemonSets, and for their disruption budgets.

import { expect, fits } from './expect.ts';
import { container, image, namesOf, podSpec, readyPods, runPod, runWorkload } from './objects.ts';
import { standIn } from './stand-in.ts';

/** A DaemonSet counts the nodes. */
const needsOf = (resource) => (resource === 'daemonsets' ? { serial: true } : {});

for (const [resource, name] of Object.entries({
  deployments: '[sig-apps] Deployment Deployment should have a working scale subresource',
  replicasets: '[sig-apps] ReplicaSet Replicaset should have a working scale subresource',
  replicationcontrollers: '[sig-apps] ReplicationController should get and update a ReplicationController scale',
})) {
  standIn(name, async (t) => {
    const target = await runWorkload(t, resource);
    const scale = await t.get(`${target}/scale`);
    expect('the scale', scale, { spec: { replicas: 1 }, status: { replicas: 1 } });
    const unconditional = { ...scale, metadata: { ...scale.metadata, resourceVersion: '' }, spec: { replicas: 2 } };
    expect('as updated', await t.ok('PUT', `${target}/scale`, unconditional), { spec: { replicas: 2 } });
    await t.becomes(target, { spec: { replicas: 2 }, status: { replicas: 2 } });
    // Go clients make a patch from a whole object, with its empty fields.
    const patch = { metadata: { creationTimestamp: null }, spec: { replicas: 3 }, status: { replicas: 0 } };
    await t.patch(`${target}/scale`, patch, 'strategic');
    expect('as patched', await t.get(target), { spec: { replicas: 3 } });
  });
}

/** What Go makes of a DaemonSet that has nothing but conditions. */
const emptyDaemonSet = {
  metadata: { creationTimestamp: null },
  spec: {
    selector: null,
    template: { metadata: { creationTimestamp: null }, spec: { containers: null } },
    updateStrategy: {},
  },
  status: { currentNumberScheduled: 0, numberMisscheduled: 0, desiredNumberScheduled: 0, numberReady: 0 },
};

for (const [resource, name] of Object.entries({
  daemonsets: '[sig-apps] Daemon set should verify changes to a daemon set status',
  deployments: '[sig-apps] Deployment should validate Deployment Status endpoints',
  replicasets: '[sig-apps] ReplicaSet should validate Replicaset Status endpoints',
  statefulsets: '[sig-apps] StatefulSet Basic StatefulSet functionality should validate Statefulset Status endpoints',
})) {
  standIn(
    name,
    async (t) => {
      const events = await t.watch(`${resource}?${t.selector}`);
      const target = `${await runWorkload(t, resource)}/status`;
      const seen = (condition) =>
        t.eventually(`a watch event with ${condition.type}`, () =>
          events.some(({ object }) => object.status.conditions?.some((each) => fits(each, condition))),
        );
      const updated = { type: 'Updated', status: 'True', reason: 'Test', message: 'by a test' };
      await t.update(target, ({ status }) => (status.conditions = [...(status.conditions ?? []), updated]));
      await seen(updated);
      const patched = { type: 'Patched', status: 'True' };
      const base = resource === 'daemonsets' ? emptyDaemonSet : {};
      await t.patch(target, {
        ...base,
        status: { ...base.status, conditions: [{ ...patched, lastTransitionTime: null }] },
      });
      await seen(patched);
    },
    needsOf(resource),
  );
}

/** Adds a label, a replica and a container. A strategic patch puts the new container first. */
async function patchWorkload(t, target, replicas) {
  const added = container(t, { name: 'added', image: image(t, 2) });
  const change = (containers) => ({
    metadata: { labels: { patched: 'yes' } },
    spec: { replicas, template: { spec: { terminationGracePeriodSeconds: 0, containers } } },
  });
  expect('as patched', await t.patch(target, change([added]), 'strategic'), change([added, { name: 'main' }]));
}

async function deleteCollection(t, resource) {
  const selected = `${resource}?${t.selector}`;
  expect('in all namespaces', namesOf(await t.list(t.pathOf(selected, ''))), ['web']);
  await t.delete(selected, { gracePeriodSeconds: 1 });
  expect('right after the delete', await t.list(t.pathOf(selected, '')), []);
  await readyPods(t, 0);
}

for (const [resource, name] of Object.entries({
  daemonsets: '[sig-apps] Daemon set should list and delete a collection of DaemonSets',
  replicasets: '[sig-apps] ReplicaSet should list and delete a collection of ReplicaSets',
})) {
  standIn(
    name,
    async (t) => {
      await runWorkload(t, resource, 3);
      await deleteCollection(t, resource);
    },
    needsOf(resource),
  );
}

standIn(
  '[sig-apps] StatefulSet Basic StatefulSet functionality should list, patch and delete a collection of StatefulSets',
  async (t) => {
    const target = await runWorkload(t, 'statefulsets');
    await patchWorkload(t, target, 2);
    await t.becomes(target, { status: { observedGeneration: 2, readyReplicas: 2, updatedReplicas: 2 } });
    await deleteCollection(t, 'statefulsets');
  },
);

standIn('[sig-apps] ReplicaSet Replace and Patch tests', async (t) => {
  const events = await t.watch('replicasets?labelSelector=patched');
  const target = await runWorkload(t, 'replicasets');
  await t.update(target, ({ spec }) => (spec.replicas = 2));
  await patchWorkload(t, target, 3);
  await t.sees('three ready pods', events, { object: { status: { readyReplicas: 3, availableReplicas: 3 } } });
});

standIn(
  '[sig-apps] ControllerRevision should manage the lifecycle of a ControllerRevision',
  async (t) => {
    // Kubernetes compares revisions by their bytes, and Go would escape the `&` of the usual command.
    const target = await runWorkload(t, 'daemonsets', 1, { command: ['sleep', '86400'] });
    const { uid } = (await t.get(target)).metadata;
    const all = t.pathOf(`controllerrevisions?${t.selector}`, '');
    const revisionsBecome = (...numbers) =>
      t.eventually('the revisions', async () => (await t.list(all)).map(({ revision }) => revision).sort(), numbers);
    const {
      items: [first],
    } = await t.becomes(all, { items: [{ revision: 1, metadata: { ownerReferences: [{ kind: 'DaemonSet', uid }] } }] });
    const patch = { metadata: { labels: { patched: 'yes' } } };
    expect('as patched', await t.patch(`controllerrevisions/${first.metadata.name}`, patch, 'strategic'), patch);

    // A copy must not make the controller delete the first revision as a duplicate.
    const labels = { ...t.labels, 'controller-revision-hash': 'copy' };
    const metadata = { name: 'web-copy', labels, ownerReferences: first.metadata.ownerReferences };
    await t.create('controllerrevisions', { metadata, data: first.data, revision: 2 });
    await t.cluster.sleep(1_000);
    await revisionsBecome(1, 2);
    await t.delete(`controllerrevisions/${first.metadata.name}`);
    await revisionsBecome(2);

    await t.update('controllerrevisions/web-copy', (revision) => (revision.metadata.labels.updated = 'yes'));
    await t.patch(target, { spec: { template: { spec: { terminationGracePeriodSeconds: 2 } } } }, 'strategic');
    await revisionsBecome(2, 3);
    await t.delete('controllerrevisions?labelSelector=updated');
    await revisionsBecome(3);
  },
  { serial: true },
);

const budget = 'poddisruptionbudgets/web';

const observed = (t, { metadata }, status = {}) =>
  t.becomes(budget, { status: { observedGeneration: metadata.generation, ...status } });

async function createBudget(t, minAvailable) {
  const spec = { minAvailable, selector: { matchLabels: t.labels } };
  await observed(t, await t.create('poddisruptionbudgets', { metadata: { name: 'web' }, spec }));
}

standIn('[sig-apps] DisruptionController should create a PodDisruptionBudget', async (t) => {
  await createBudget(t, '1%');
  expect('as updated', await observed(t, await t.update(budget, ({ spec }) => (spec.minAvailable = '2%'))), {
    spec: { minAvailable: '2%' },
  });
  const patch = { spec: { minAvailable: '3%' } };
  expect('as patched', await observed(t, await t.patch(budget, patch)), patch);
  await t.delete(budget);
  await t.disappears(budget);
});

standIn('[sig-apps] DisruptionController should observe PodDisruptionBudget status updated', async (t) => {
  await createBudget(t, 1);
  for (const name of ['a', 'b', 'c'])
    await t.create('pods', { metadata: { name, labels: t.labels }, spec: podSpec(t) });
  await t.becomes(budget, { status: { currentHealthy: 3, disruptionsAllowed: 2 } });
});

standIn('[sig-apps] DisruptionController should update/patch PodDisruptionBudget status', async (t) => {
  await createBudget(t, 1);
  await runPod(t, 'a', podSpec(t), { labels: t.labels });
  const disruptedPods = { a: new Date(t.cluster.nowMs()).toISOString().replace(/\.\d+/, '') };
  await t.update(`${budget}/status`, ({ status }) => (status.disruptedPods = disruptedPods));
  await t.becomes(`${budget}/status`, { status: { disruptedPods, currentHealthy: 0 } });
  const patched = await t.patch(`${budget}/status`, { status: { disruptedPods: null } });
  expect('as patched', patched.status.disruptedPods, undefined);
});

standIn('[sig-apps] DisruptionController should block an eviction until the PDB is updated to allow it', async (t) => {
  const refused = { code: 429, body: { details: { causes: [{ reason: 'DisruptionBudget' }] } } };
  async function evict() {
    const [
      {
        metadata: { name },
      },
    ] = await readyPods(t, 3);
    return t.send('POST', `pods/${name}/eviction`, { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name } });
  }
  await createBudget(t, 3);
  await runWorkload(t, 'replicasets', 3);
  expect('with all pods needed', await evict(), refused);
  await observed(t, await t.update(budget, ({ spec }) => (spec.minAvailable = 2)), { currentHealthy: 3 });
  expect('with one to spare', await evict(), { code: 201 });
  await observed(t, await t.patch(budget, { spec: { minAvailable: null, maxUnavailable: 0 } }));
  expect('with none to spare', await evict(), refused);
  await t.delete(budget);
  expect('without a budget', await evict(), { code: 201 });
});
