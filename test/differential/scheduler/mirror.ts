// Keeps the same nodes and pods in a real cluster and in a view of Shoal's scheduler.

import { randomUUID } from 'node:crypto';
import { createView, updateView } from '../../../actors/leader/scheduler/view.ts';
import { keyOf, resources } from '../../../cluster/objects/objects.ts';
import { connect } from '../client.ts';

const ownLabel = 'shoal.dev/differential';
const cordon = { key: 'node.kubernetes.io/unschedulable', effect: 'NoSchedule' };

const collectionOf = (plural, { metadata: { namespace } }) =>
  namespace === undefined ? `/api/v1/${plural}` : `/api/v1/namespaces/${namespace}/${plural}`;
const pathOf = (plural, object) => `${collectionOf(plural, object)}/${object.metadata.name}`;

export async function openMirror(kubeconfig) {
  const client = await connect(kubeconfig),
    view = createView(),
    run = randomUUID().slice(0, 8);
  const created = { pods: [], nodes: [], namespaces: [] };
  const see = (plural, object, type = 'MODIFIED') =>
    updateView(view, { type, key: keyOf(resources[plural], object), object });

  async function call(method, path, sent) {
    const headers = method === 'PATCH' ? { 'content-type': 'application/merge-patch+json' } : {};
    const { code, body } = await client.send(method, path, sent, headers);
    if (code >= 300) throw new Error(`${method} ${path}: ${code} ${body.message}`);
    return body;
  }

  async function waitFor(collection, name, resourceVersion, isDone) {
    const query = `watch=1&fieldSelector=metadata.name%3D${name}&resourceVersion=${resourceVersion}`;
    for await (const { object } of client.watch(`${collection}?${query}`)) if (isDone(object)) return object;
    throw new Error(`the watch of ${name} ended early`);
  }

  /** Shoal sees the object as it was written, without what Kubernetes' API server adds. */
  async function add(plural, object) {
    await call('POST', collectionOf(plural, object), object);
    created[plural].push(object);
    see(plural, object);
  }

  const remove = (plural, object) => call('DELETE', `${pathOf(plural, object)}?gracePeriodSeconds=0`);

  async function clear(plurals = ['pods', 'nodes']) {
    for (const plural of plurals) {
      const objects = created[plural].splice(0);
      await Promise.all(objects.map((object) => remove(plural, object)));
      for (const object of objects) see(plural, object, 'DELETED');
    }
  }

  async function addNode({ metadata, spec, status, ...rest }) {
    // Without a new heartbeat, Kubernetes would count the silence of an earlier node of this name.
    const conditions = status.conditions.map((each) => ({ ...each, lastHeartbeatTime: new Date().toISOString() }));
    const taints = [...(spec.taints ?? []), ...(spec.unschedulable ? [cordon] : [])];
    const labels = { [ownLabel]: run, ...metadata.labels };
    const node = {
      ...rest,
      metadata: { ...metadata, labels },
      spec: { ...spec, taints },
      status: { ...status, conditions },
    };
    await add('nodes', node);
    // Kubernetes taints a new node as not ready.
    await call('PATCH', pathOf('nodes', node), { spec: { taints } });
  }

  /** Deletes the pod afterwards, so that kube-scheduler's random choices don't affect later cases. */
  async function schedule(pod, isDone = ({ status }) => status.conditions !== undefined) {
    const collection = collectionOf('pods', pod),
      { metadata } = await call('POST', collection, pod);
    const { spec, status } = await waitFor(collection, metadata.name, metadata.resourceVersion, isDone);
    await remove('pods', pod);
    return { node: spec.nodeName ?? null, message: status.conditions[0].message };
  }

  /** kube-scheduler sees node changes in order. Once it has used one more node, it knows of all earlier changes. */
  async function awaitScheduler({ apiVersion, kind, status, metadata }) {
    const name = `${metadata.name}-barrier`,
      labels = { [ownLabel]: name };
    await addNode({ apiVersion, kind, status, metadata: { name, labels }, spec: {} });
    const spec = { nodeSelector: labels, containers: [{ name: 'main', image: 'shoal.dev/none:1' }] };
    const pod = { apiVersion, kind: 'Pod', metadata: { name, namespace: namespaces[0] }, spec };
    await schedule(pod, (seen) => seen.spec.nodeName !== undefined);
  }

  for (const plural of Object.keys(created)) {
    for (const object of (await call('GET', `/api/v1/${plural}`)).items) see(plural, object);
  }
  const namespaces = await Promise.all(
    ['red', 'blue'].map(async (team) => {
      const name = `differential-${run}-${team}`;
      await add('namespaces', { apiVersion: 'v1', kind: 'Namespace', metadata: { name, labels: { team } } });
      await waitFor(`/api/v1/namespaces/${name}/serviceaccounts`, 'default', 0, () => true);
      return name;
    }),
  );

  return {
    view,
    namespaces,
    schedule,
    clear,
    /** Keeps the pod off the cluster's real nodes. */
    confine: (pod) => ({ ...pod, spec: { ...pod.spec, nodeSelector: { ...pod.spec.nodeSelector, [ownLabel]: run } } }),
    async addNodes(nodes) {
      await Promise.all(nodes.map(addNode));
      await awaitScheduler(nodes[0]);
    },
    async addPod(pod, { terminating }) {
      await add('pods', pod);
      if (!terminating) return;
      const {
        metadata: { deletionTimestamp },
      } = await call('DELETE', pathOf('pods', pod));
      see('pods', { ...pod, metadata: { ...pod.metadata, deletionTimestamp } });
    },
    close: () => clear(Object.keys(created)),
  };
}
