// Installs and removes a claim with its workload, as Helm, kubectl or an operator would.

import { get } from '../../../cluster/state/query.ts';

export function createCharts(cluster) {
  const { client } = cluster;
  const find = (resource, target) => get(cluster.state(), `${resource}/${target}`);

  /** Repeats a request through an election or a power cut, until the state shows its effect. */
  async function insist(isDone, send) {
    for (let tries = 0; tries < 120 && !isDone(); tries++) {
      await send().catch(() => undefined);
      await cluster.sleep(isDone() ? 0 : 1_000);
    }
  }

  const ensure = (resource, target, object) =>
    insist(
      () => find(resource, target),
      () => client.create(object),
    );

  function discard(resource, target) {
    const isGoing = () => find(resource, target)?.metadata.deletionTimestamp !== undefined || !find(resource, target);
    return insist(isGoing, () => client.delete(find(resource, target)));
  }

  const patch = (resource, target, metadata, isDone) =>
    insist(
      () => !find(resource, target) || isDone(find(resource, target).metadata),
      () => client.patch(find(resource, target), { metadata }),
    );

  const claims = 'core/persistentvolumeclaims';
  const deployments = 'apps/deployments';

  async function run(target, volume = { persistentVolumeClaim: { claimName: target.split('/')[1] } }) {
    const [namespace, name] = target.split('/');
    const containers = [{ name: 'db', image: 'shop/db:1', volumeMounts: [{ name: 'data', mountPath: '/data' }] }];
    const pod = { terminationGracePeriodSeconds: 1, containers, volumes: [{ name: 'data', ...volume }] };
    const labels = { app: name };
    const spec = { selector: { matchLabels: labels }, template: { metadata: { labels }, spec: pod } };
    await ensure(deployments, target, {
      apiVersion: 'apps/v1',
      kind: 'Deployment',
      metadata: { name, namespace },
      spec,
    });
  }

  async function install({ install: target, storage, mebibytes, kind }) {
    const [namespace, name] = target.split('/');
    await ensure('core/namespaces', `/${namespace}`, {
      apiVersion: 'v1',
      kind: 'Namespace',
      metadata: { name: namespace },
    });
    const resources = { requests: { storage: `${mebibytes}Mi` } };
    const spec = { storageClassName: storage, accessModes: ['ReadWriteOnce'], resources };
    if (kind === 'ephemeral') return run(target, { ephemeral: { volumeClaimTemplate: { spec } } });
    const metadata = { name, namespace, annotations: kind === 'expendable' ? { 'shoal.dev/backup': 'false' } : {} };
    await ensure(claims, target, { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata, spec });
    await run(target);
  }

  const ways = {
    async uninstall(target) {
      await discard(deployments, target);
      await discard(claims, target);
    },
    async 'claim-first'(target) {
      await discard(claims, target);
      await discard(deployments, target);
    },
    async 'volume-first'(target, volume) {
      await discard('core/persistentvolumes', `/${volume}`);
      await ways.uninstall(target);
    },
    async finalizer(target) {
      await ways.uninstall(target);
      await patch(claims, target, { finalizers: null }, ({ finalizers = [] }) => finalizers.length === 0);
    },
    async owner(target) {
      const { apiVersion, kind, metadata } = find(deployments, target);
      const ownerReferences = [{ apiVersion, kind, name: metadata.name, uid: metadata.uid }];
      await patch(claims, target, { ownerReferences }, (now) => now.ownerReferences !== undefined);
      await discard(deployments, target);
    },
    namespace: (target) => discard('core/namespaces', `/${target.split('/')[0]}`),
  };

  return { install, run, remove: (way, target, volume) => ways[way](target, volume) };
}
