// Walks every route and resource that a colleague can read, and looks for the names of another project.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { dashboardRoutes } from '../../../actors/member/serving/dashboard/route-table.ts';
import { routeTable } from '../../../actors/member/serving/routes/route-table.ts';
import { statusFor } from '../../../actors/member/serving/routes/cluster/observers.ts';
import { userNameOf } from '../../../cluster/objects/records/grants.ts';
import { problemKinds } from '../../../cluster/protocol/problem-kinds.ts';
import { list } from '../../../cluster/state/query.ts';
import { grantAccess } from '../../../runtime/admin/access.ts';
import { tokenKeysObject } from '../../../runtime/peer/authority.ts';
import { composeFile, withShop } from '../workloads/deployed-shop.ts';

/** Every name of the other project has this in it. */
const canary = 'zebra';
const other = `shop-${canary}`;
const site = (domain, more) => ({ image: 'shop/web:1', expose: ['80'], 'x-shoal': { domain }, ...more });
const volumes = [{ type: 'volume', source: `${canary}-orders`, target: '/data', volume: {} }];
const otherFile = {
  name: other,
  services: {
    [`${canary}-web`]: site(`${canary}.example.com`, { ports: [{ target: 80, published: '8081' }] }),
    [`${canary}-db`]: { image: `shop/${canary}:1`, expose: ['5432'], volumes },
  },
  volumes: { [`${canary}-orders`]: { name: `${other}_orders` } },
};

async function fillCluster({ cluster, succeeds, sleep }) {
  const { client } = cluster;
  await cluster.reportPodNetworks();
  await succeeds('deploy', otherFile);
  await grantAccess(client, { name: 'ada', role: 'admin', namespaces: ['shop'] }, 600_000);
  await grantAccess(client, { name: `${canary}-keeper`, namespaces: [other] }, 600_000);
  const inOther = (name) => ({ namespace: other, name });
  const storage = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
  const claim = { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: inOther(`${canary}-old`), spec: storage };
  await client.create(claim);
  const containers = [
    { name: canary, image: `shop/${canary}:crashes`, volumeMounts: [{ name: 'old', mountPath: '/old' }] },
  ];
  const spec = { containers, volumes: [{ name: 'old', persistentVolumeClaim: { claimName: `${canary}-old` } }] };
  const pod = await client.create({ apiVersion: 'v1', kind: 'Pod', metadata: inOther(canary), spec });
  const rival = { type: 'LoadBalancer', selector: { app: 'none' }, ports: [{ port: 8081 }] };
  await client.create({
    apiVersion: 'v1',
    kind: 'Service',
    metadata: { namespace: 'shop', name: 'rival' },
    spec: rival,
  });
  const [storageClass] = list(cluster.state(), 'storage.k8s.io/storageclasses');
  await client.patch(storageClass, { metadata: { annotations: { 'shoal.dev/open-to': other } } });
  await sleep(5_000);
  await client.delete(pod);
  await client.delete(claim);
  await client.request('PATCH', '/shoal/v1/backup/schedule', { now: true });
  await sleep(30_000);

  // A volume loses a copy, and the lost node's last report stays.
  const node = list(cluster.state(), 'core/nodes').at(-1);
  cluster.cutPower(node.metadata.name, 3_600_000);
  await sleep(45_000);
  const named = JSON.stringify([other]);
  const annotations = Object.fromEntries(
    ['failures', 'ingress-load', 'reached-limits'].map((key) => [`shoal.dev/${key}`, named]),
  );
  await client.patch(node, { metadata: { annotations } });
  const status = { images: [{ names: [`shop/${canary}:1`] }], volumesInUse: [canary] };
  await client.request(
    'PATCH',
    `/api/v1/nodes/${node.metadata.name}/status`,
    { status },
    'application/merge-patch+json',
  );
}

/** Every path that can be read: the API's own list of resources, and each route with each likely parameter. */
async function allPaths({ client, state }) {
  const { groups } = await client.request('GET', '/apis');
  const roots = [
    '/api/v1',
    ...groups.flatMap(({ versions }) => versions.map(({ groupVersion }) => `/apis/${groupVersion}`)),
  ];
  const paths = ['/metrics', '/healthz', '/readyz?verbose', '/version'];
  for (const root of roots) {
    const { resources } = await client.request('GET', root);
    for (const { name, namespaced } of resources.filter((each) => !each.name.includes('/')))
      paths.push(`${root}/${name}`, ...(namespaced ? [`${root}/namespaces/shop/${name}`] : []));
  }
  const nodes = list(state(), 'core/nodes').map(({ metadata }) => metadata.name);
  for (const node of nodes) paths.push(`/api/v1/nodes/${node}`, `/api/v1/nodes/${node}/proxy/stats/summary`);
  for (const { metadata } of list(state(), 'core/persistentvolumes'))
    paths.push(`/api/v1/persistentvolumes/${metadata.name}`);
  const names = ['', nodes[0], nodes.at(-1), 'web.example.com', list(state(), 'core/pods', 'shop')[0].metadata.name];
  for (const namespace of ['', 'shop', other]) {
    for (const name of names) {
      for (const { path } of routeTable.filter(({ method }) => method === 'GET'))
        paths.push(path.replace('{namespace}', namespace).replace('{name}', name));
      for (const { path } of dashboardRoutes) paths.push(`${path}?namespace=${namespace}&name=${name}`);
    }
  }
  return [...new Set([...paths, `/api/v1/namespaces/${other}`])];
}

test('no route or resource shows a colleague anything of another project', () =>
  withShop(
    composeFile({ web: site('web.example.com') }),
    async (shop) => {
      const { cluster } = shop;
      await fillCluster(shop);
      const ask = (path, grant) =>
        new Promise((resolve, broken) => {
          const streamed = { status: 0, body: '' };
          const ears = {
            answer: (response) => cluster.loop.after(0, () => resolve(response)),
            open: (status) => (streamed.status = status),
            chunk: (text) => (streamed.body += text),
            end: () => cluster.loop.after(0, () => resolve(streamed)),
            broken,
          };
          cluster.deliver(1, { method: 'GET', path, grant }, ears);
        });
      const volumeNames = list(cluster.state(), 'core/persistentvolumes')
        .filter(({ spec }) => spec.claimRef?.namespace === other)
        .map(({ metadata }) => metadata.name);
      const pattern = new RegExp(`.{0,80}(${[canary, ...volumeNames].join('|')}).{0,40}`, 'g');
      const leaks = [];
      const readable = [];
      for (const path of await allPaths(cluster)) {
        const { status, body } = await ask(path, 'ada');
        if (status === 200) readable.push(path);
        // A refusal repeats what was asked for, and so does the overview.
        const said = status === 403 ? '' : String(body).replace(`"workloads":{"namespace":"${other}"`, '');
        leaks.push(...(said.match(pattern) ?? []).slice(0, 3).map((text) => `${path}: ${text}`));
      }
      assert.equal(leaks, []);

      // The walk proves something only if these paths are read, and have the names for an administrator.
      const telling = ['namespaces', 'nodes', 'persistentvolumes'].map((name) => `/api/v1/${name}`);
      telling.push('/apis/storage.k8s.io/v1/storageclasses', '/shoal/v1/status', '/shoal/v1/volumes');
      telling.push('/shoal/v1/dashboard/overview?namespace=&name=');
      for (const path of telling) {
        assert.ok(readable.includes(path), path);
        assert.match(String((await ask(path)).body), canary, path);
      }
      const read = async (path) => JSON.parse((await ask(path, 'ada')).body);
      assert.equal(
        (await read('/api/v1/namespaces')).items.map(({ metadata }) => metadata.name),
        ['shop'],
      );
      assert.equal(
        (await read('/api/v1/persistentvolumes')).items.map(({ spec }) => spec.claimRef.name),
        ['data'],
      );
      assert.equal(
        (await read('/shoal/v1/volumes')).volumes.map(({ claim }) => claim),
        ['shop/data'],
      );
      assert.ok((await read('/shoal/v1/status')).problems.some(({ reason }) => reason === 'Unreachable'));
      assert.match(
        JSON.stringify(await read('/api/v1/namespaces/shop/events')),
        'used by a Service of another namespace',
      );
      const codes = [other, 'nothing'].map(async (name) => (await ask(`/api/v1/namespaces/${name}`, 'ada')).status);
      assert.equal(await Promise.all(codes), [403, 403]);

      let watched = '';
      const ears = { answer() {}, open() {}, chunk: (text) => (watched += text), end() {}, broken() {} };
      cluster.deliver(1, { method: 'GET', path: '/api/v1/namespaces?watch=1', grant: 'ada' }, ears);
      for (const name of ['shop', other]) {
        const metadata = { name, labels: { changed: 'now' } };
        await cluster.client.patch({ apiVersion: 'v1', kind: 'Namespace', metadata }, { metadata });
      }
      await shop.sleep(1_000);
      assert.match(watched, /"changed":"now"/);
      assert.not.match(watched, canary);

      // Whatever else may go wrong is hidden unless it is traced to the colleague's project, or is about a node.
      const user = { name: userNameOf('ada'), groups: [] };
      const shownWith = (subject) => {
        const problems = Object.keys(problemKinds).map((reason) => ({ reason, subject, message: '' }));
        return statusFor(cluster.state(), user, { ...shop.status(), problems }).problems.map(({ reason }) => reason);
      };
      assert.equal(shownWith(`claim/${other}/data`), shownWith('cluster'));
      assert.equal(
        shownWith('cluster').filter((reason) =>
          /Volume|Backup|Drill|Grant|Credential|Image|Dns|Domain[A-Z]/.test(reason),
        ),
        [],
      );
      assert.ok(shownWith('claim/shop/data').includes('VolumeDegraded'));
    },
    { founding: [tokenKeysObject()], peers: 3 },
  ));

test.run();
