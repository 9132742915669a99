// Volumes, tokens and pull secrets on one real peer with Docker.

import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, readdirSync } from 'node:fs';
import { createServer, request } from 'node:http';
import { join } from 'node:path';
import { promisify } from 'node:util';
import Dockerode from 'dockerode';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { apiAccessPath } from '../../cluster/objects/volumes.ts';
import { standInName, startStandIn } from '../csi-driver.ts';
import { makeBusybox, needingDocker } from '../docker.ts';
import { needingRegistry, startRegistry } from '../registry.ts';
import { clusterTests, until } from './cluster.ts';
import { shoalCommand } from './host-cluster.ts';
import { expectReplicatedClaim, needingQemu, replicatedObjects } from './replicated-claim.ts';

const docker = new Dockerode();
const register = await needingDocker(test);
const step = clusterTests(test, { peers: 1, runtime: 'docker' }, register);
const image = 'shoal.test/volumes:1';
const images = [];
const home = '/api/v1/namespaces/default';
const waitMs = 90_000;
test.after(async () => {
  for (const name of images) await docker.getImage(name).remove({ force: true });
});

const create = (peer, kind, name, fields) =>
  peer.api.json('POST', `${home}/${kind.toLowerCase()}s`, { apiVersion: 'v1', kind, metadata: { name }, ...fields });
const createPod = (peer, name, container, spec) =>
  create(peer, 'Pod', name, {
    spec: {
      terminationGracePeriodSeconds: 1,
      containers: [{ name: 'app', image, command: ['sleep', '600'], ...container }],
      ...spec,
    },
  });
const reaches = (peer, name, text) =>
  until(
    `${name}: ${text}`,
    async () => (await peer.api.send('GET', `${home}/pods/${name}`)).body.includes(text),
    waitMs,
  );
const run = (peer, name, script) => peer.kubectlOk('exec', name, '--', 'sh', '-c', script);
const running = '"phase":"Running"';
const claim = { name: 'data', persistentVolumeClaim: { claimName: 'data' } };

step('a pod mounts a ConfigMap, a Secret and a claim', async ({ peers: [peer] }) => {
  await makeBusybox(docker, image);
  images.push(image);
  await create(peer, 'ConfigMap', 'config', { data: { key: 'one\n' } });
  await create(peer, 'Secret', 'secret', { stringData: { key: 'hidden\n' } });
  await create(peer, 'PersistentVolumeClaim', 'data', {
    spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Mi' } } },
  });
  await createPod(
    peer,
    'first',
    {
      volumeMounts: [
        { name: 'config', mountPath: '/config' },
        { name: 'secret', mountPath: '/config/secret' },
        { name: 'config', mountPath: '/etc/key', subPath: 'key' },
        { name: 'data', mountPath: '/data', subPath: 'db' },
        { name: 'scratch', mountPath: '/scratch' },
      ],
    },
    {
      securityContext: { runAsUser: 1000, fsGroup: 2000 },
      hostAliases: [{ ip: '192.0.2.7', hostnames: ['alias.test'] }],
      volumes: [
        { name: 'config', configMap: { name: 'config' } },
        { name: 'secret', secret: { secretName: 'secret', defaultMode: 0o400 } },
        { name: 'scratch' },
        claim,
      ],
    },
  );
  await reaches(peer, 'first', running);
  assert.is(
    await run(
      peer,
      'first',
      `set -e; cat /config/key /config/secret/key /etc/key; tail -1 /etc/hosts
    busybox stat -fc %T /config/secret ${apiAccessPath}
    for dir in /data/private /scratch/private; do busybox mkdir -m 700 $dir; echo committed > $dir/row; done`,
    ),
    'one\nhidden\none\n192.0.2.7\talias.test\ntmpfs\ntmpfs\n',
  );
});

step('updates arrive after the peer was killed, except through a subPath', async ({ peers: [peer] }) => {
  await peer.kill();
  await peer.start();
  await peer.kubectlOk('patch', 'secret', 'secret', '-p', '{"stringData":{"key":"new"}}');
  await peer.kubectlOk('patch', 'configmap', 'config', '-p', '{"data":{"key":"two"}}');
  await until(
    'the updates',
    async () => (await run(peer, 'first', 'cat /etc/key /config/key /config/secret/key')) === 'one\ntwonew',
    waitMs,
  );
});

// [sig-auth] ServiceAccounts should mount an API token into pods
// [sig-auth] ServiceAccounts should allow opting out of API token automount
step('the token and the scratch space go with the pod, and the data with the claim', async ({ peers: [peer] }) => {
  const token = await run(peer, 'first', `cat ${apiAccessPath}/token`);
  const user = async () =>
    (
      await peer.api.json('POST', '/apis/authentication.k8s.io/v1/tokenreviews', {
        apiVersion: 'authentication.k8s.io/v1',
        kind: 'TokenReview',
        spec: { token },
      })
    ).status.user?.username;
  assert.is(await user(), 'system:serviceaccount:default:default');
  await peer.kubectlOk('delete', 'pod', 'first');
  assert.equal([await user(), readdirSync(join(peer.dir, 'pods'))], [undefined, []]);

  await createPod(
    peer,
    'second',
    { volumeMounts: [{ name: 'data', mountPath: '/data' }] },
    { volumes: [claim], automountServiceAccountToken: false },
  );
  await reaches(peer, 'second', running);
  assert.is(await run(peer, 'second', `cat /data/db/private/row; [ ! -e ${apiAccessPath} ]`), 'committed\n');
  await peer.kubectlOk('delete', 'pvc/data', 'pod/second');
  await until(
    'the volume is gone',
    async () => (await peer.api.json('GET', '/api/v1/persistentvolumes')).items.length === 0,
    waitMs,
  );
  const shoal = (...args) =>
    promisify(execFile)(shoalCommand[0], [...shoalCommand.slice(1), 'volume', ...args, '--dir', peer.dir]);
  await shoal('salvage', 'data');
  await createPod(peer, 'third', { volumeMounts: [{ name: 'data', mountPath: '/data' }] }, { volumes: [claim] });
  await reaches(peer, 'third', running);
  assert.is(await run(peer, 'third', 'cat /data/db/private/row'), 'committed\n');
  await peer.kubectlOk('delete', 'pvc/data', 'pod/third');
  await until('the data is erased', () => shoal('prune', 'default/data', '--yes'), waitMs);
  assert.equal(readdirSync(join(peer.dir, 'volumes')), []);
});

step(
  'a CSI volume stays mounted while its peer and its driver restart, and is unmounted before its pod goes',
  async ({ dir, peers: [peer] }) => {
    const start = () => startStandIn(join(peer.dir, 'kubelet'), join(dir, 'csi-data'), process.getuid() === 0);
    const methods = () => driver.calls.map(({ method }) => method);
    let driver = await start();
    try {
      const size = { storage: '1Mi' },
        shared = { accessModes: ['ReadWriteOnce'], storageClassName: '' };
      await peer.api.json('POST', '/apis/storage.k8s.io/v1/csidrivers', {
        metadata: { name: standInName },
        spec: { attachRequired: false, fsGroupPolicy: 'File' },
      });
      await peer.api.json('POST', '/api/v1/persistentvolumes', {
        metadata: { name: 'csi' },
        spec: { ...shared, capacity: size, csi: { driver: standInName, volumeHandle: 'disk' } },
      });
      await create(peer, 'PersistentVolumeClaim', 'csi', { spec: { ...shared, resources: { requests: size } } });
      await createPod(
        peer,
        'csi',
        { volumeMounts: [{ name: 'data', mountPath: '/data', subPath: 'db' }] },
        {
          securityContext: { fsGroup: 2000 },
          volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'csi' } }],
        },
      );
      await reaches(peer, 'csi', running);
      assert.equal(methods(), ['stage', 'publish']);
      if (process.getuid() === 0) assert.is(await run(peer, 'csi', 'busybox stat -c %g /data'), '2000\n');

      driver.stop();
      await peer.kill();
      await peer.start();
      driver = await start();
      await until(
        'a write',
        () =>
          run(peer, 'csi', 'echo kept > /data/row').then(
            () => true,
            () => false,
          ),
        waitMs,
      );
      await peer.kubectlOk('delete', 'pod/csi', 'pvc/csi', 'pv/csi');
      await until('the volume is unstaged', async () => methods().length > 1, waitMs);
      assert.equal(
        [methods(), readFileSync(join(dir, 'csi-data/disk/db/row'), 'utf8')],
        [['unpublish', 'unstage'], 'kept\n'],
      );
    } finally {
      driver.stop();
    }
  },
);

// [sig-node] ImageVolume should succeed with pod and pull policy of Always
step(
  "a private image needs its ServiceAccount's pull secret",
  async ({ peers: [peer] }) => {
    const registry = await startRegistry();
    const gate = createServer(({ url, method, headers }, response) => {
      if (headers.authorization !== `Basic ${btoa('me:p?ss>>>~')}`)
        return response.writeHead(401, { 'www-authenticate': 'Basic realm="test"' }).end();
      request(`http://${registry.address}${url}`, { method, headers }, (answer) =>
        answer.pipe(response.writeHead(answer.statusCode, answer.headers)),
      ).end();
    });
    try {
      await once(gate.listen(0, '127.0.0.1'), 'listening');
      await registry.push(docker, image, 'private:1');
      const server = `127.0.0.1:${gate.address().port}`;
      const container = { image: `${server}/private:1`, imagePullPolicy: 'Always' };
      await peer.kubectlOk(
        'create',
        'secret',
        'docker-registry',
        'login',
        `--docker-server=${server}`,
        '--docker-username=me',
        '--docker-password=p?ss>>>~',
      );
      await create(peer, 'ServiceAccount', 'puller', { imagePullSecrets: [{ name: 'login' }] });
      const { spec } = await createPod(
        peer,
        'allowed',
        { ...container, volumeMounts: [{ name: 'files', mountPath: '/files' }] },
        {
          serviceAccountName: 'puller',
          volumes: [{ name: 'files', image: { reference: container.image, pullPolicy: 'Always' } }],
        },
      );
      assert.equal(spec.imagePullSecrets, [{ name: 'login' }]);
      await createPod(peer, 'denied', container);
      await reaches(peer, 'allowed', running);
      images.push(container.image);
      assert.match(
        await run(peer, 'allowed', 'busybox cmp /bin/busybox /files/bin/busybox && ! busybox touch /files/new 2>&1'),
        'Read-only',
      );
      await reaches(peer, 'denied', 'ErrImagePull');
    } finally {
      gate.close().closeAllConnections();
      await registry.stop();
    }
  },
  needingRegistry(test, register),
);

step("an image's VOLUME inside a claim's mount is on the claim", async ({ peers: [peer] }) => {
  const declaring = 'shoal.test/declares-volume:1';
  await makeBusybox(docker, declaring, ['VOLUME /var/lib/db/data']);
  images.push(declaring);
  await create(peer, 'PersistentVolumeClaim', 'above', {
    spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Mi' } } },
  });
  const start = async (name, container) => {
    const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: 'above' } }];
    await createPod(peer, name, container, { securityContext: { runAsUser: 1000 }, volumes });
    await reaches(peer, name, running);
  };
  await start('writer', {
    image: declaring,
    volumeMounts: [{ name: 'data', mountPath: '/var/lib/db/', subPath: 'db' }],
  });
  // As initdb does.
  await run(peer, 'writer', 'busybox chmod 700 /var/lib/db/data && echo rows >/var/lib/db/data/table');
  await peer.kubectlOk('delete', 'pod', 'writer');
  await start('reader', { volumeMounts: [{ name: 'data', mountPath: '/claim' }] });
  assert.match(await run(peer, 'reader', 'busybox cat /claim/db/data/table'), 'rows');
  await peer.kubectlOk('delete', 'pod', 'reader');
});

step("a service's database outside its volumes is a problem, and its caches are none", async ({ peers: [peer] }) => {
  const labels = { 'app.kubernetes.io/managed-by': 'shoal-deploy', 'app.kubernetes.io/name': 'wiki' };
  const files = '/app/data/wiki.db /app/.cache/pages.db /mounted/kept.db';
  const script = `busybox mkdir -p /app/data /app/.cache; for f in ${files}; do echo x >$f; done; exec sleep 600`;
  const container = {
    name: 'wiki',
    image,
    command: ['sh', '-c', script],
    volumeMounts: [{ name: 'v', mountPath: '/mounted' }],
  };
  const spec = { terminationGracePeriodSeconds: 1, containers: [container], volumes: [{ name: 'v' }] };
  await peer.api.json('POST', '/apis/apps/v1/namespaces/default/deployments', {
    apiVersion: 'apps/v1',
    kind: 'Deployment',
    metadata: { name: 'wiki' },
    spec: { selector: { matchLabels: labels }, template: { metadata: { labels }, spec } },
  });
  const status = async () => (await peer.api.send('GET', '/shoal/v1/status')).body;
  await until('the problem', async () => (await status()).includes('DatabaseOutsideVolumes'), waitMs);
  assert.match(await status(), 'wiki keeps a database in /app/data/wiki.db, outside its volumes');
  await peer.kubectlOk('delete', 'deployment', 'wiki');
});

step(
  'a replicated claim enforces its size, and is mounted again after its device has failed',
  async ({ peers: [peer] }) => {
    for (const { kind, spec } of replicatedObjects(image)) await create(peer, kind, 'replicated', { spec });
    await expectReplicatedClaim(peer.kubectlOk, peer.dir);
  },
  needingQemu(test, register),
);

test.run();
