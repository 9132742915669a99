// Probes, hooks, sidecars and storage limits with real programs, on one peer of each runtime.

import { readlinkSync } from 'node:fs';
import Dockerode from 'dockerode';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { isReady } from '../../cluster/objects/conditions.ts';
import { busybox, makeBusybox, needingDocker } from '../docker.ts';
import { clusterTests, until } from './cluster.ts';
import { nodeFeatureTests, nodeFlags } from './node-features.ts';

const pods = '/api/v1/namespaces/default/pods';
const sh = (script) => ['sh', '-c', script];
const idle = 'trap exit TERM; sleep 600 & wait';
const quickly = { periodSeconds: 1, timeoutSeconds: 20, failureThreshold: 1 };

const create = ({ api }, name, spec) =>
  api.json('POST', pods, { apiVersion: 'v1', kind: 'Pod', metadata: { name }, spec });

function waitFor({ api }, name, what, condition) {
  return until(
    `${name} is ${what}`,
    async () => {
      const pod = await api.json('GET', `${pods}/${name}`);
      if (!condition(pod)) throw new Error(JSON.stringify(pod.status));
      return pod;
    },
    90_000,
  );
}

const suites = { process: suite('process'), docker: suite('docker') };
const registers = { process: suites.process, docker: await needingDocker(suites.docker) };

for (const [runtime, test] of Object.entries(suites)) {
  const on = clusterTests(test, { peers: 1, runtime, flags: await nodeFlags(runtime) }, registers[runtime]);
  const image = runtime === 'docker' ? busybox : 'shoal.dev/host:1';
  const inWeb = (peer, script) => peer.kubectlOk('exec', 'web', '-c', 'main', '--', ...sh(script));

  on('a pod becomes ready through its sidecar, hook and probes', async (cluster) => {
    const peer = cluster.peer(1);
    if (runtime === 'docker') await makeBusybox(new Dockerode());
    const secret = { apiVersion: 'v1', kind: 'Secret', metadata: { name: 'bom' }, data: { BOM: '77u/YQ==' } };
    await peer.api.json('POST', '/api/v1/namespaces/default/secrets', secret);
    await create(peer, 'greedy', {
      containers: [
        {
          name: 'main',
          image,
          command: sh(`head -c 3000000 /dev/urandom > big; ${idle}`),
          resources: { limits: { 'ephemeral-storage': '1Mi' } },
        },
      ],
    });
    await create(peer, 'web', {
      initContainers: [{ name: 'sidecar', image, restartPolicy: 'Always', command: sh(idle) }],
      containers: [
        {
          name: 'main',
          image,
          ports: [{ name: 'http', containerPort: 8080 }],
          envFrom: [{ secretRef: { name: 'bom' } }],
          command: sh(`busybox httpd -f -p \${HOST:-0.0.0.0}:8080 & trap 'cat farewell; exit' TERM; wait`),
          lifecycle: {
            postStart: { exec: { command: sh('echo once >> ready') } },
            preStop: { exec: { command: sh('echo drained > farewell') } },
          },
          startupProbe: { tcpSocket: { port: 'http' }, ...quickly, failureThreshold: 60 },
          readinessProbe: { httpGet: { port: 'http', path: '/ready' }, ...quickly },
          livenessProbe: { exec: { command: sh('test ! -e sick') }, ...quickly },
        },
      ],
    });
    await waitFor(peer, 'web', 'ready', isReady);
    assert.match(await peer.kubectlOk('get', 'pod', 'web'), /2\/2 +Running/);
    assert.is(await inWeb(peer, 'cat /proc/self/oom_score_adj; printf "$BOM" | busybox xxd -p'), '1000\nefbbbf61\n');
  });

  on('it stays ready through a restart of its peer, and probes resume', async (cluster) => {
    const peer = cluster.peer(1),
      before = await waitFor(peer, 'web', 'ready', isReady);
    await peer.kill();
    await peer.start();
    assert.is(await until('exec works', () => inWeb(peer, 'cat ready'), 60_000), 'once\n');
    assert.equal((await peer.api.json('GET', `${pods}/web`)).status, before.status);
    await inWeb(peer, 'busybox rm ready');
    await waitFor(peer, 'web', 'unready', (pod) => !isReady(pod));
  });

  on('a failed liveness probe runs preStop and restarts the container', async (cluster) => {
    const peer = cluster.peer(1);
    await peer.kubectl('exec', 'web', '-c', 'main', '--', ...sh('echo > sick'));
    await waitFor(
      peer,
      'web',
      'restarted',
      (pod) => isReady(pod) && pod.status.containerStatuses[0].restartCount === 1,
    );
    assert.match(await peer.kubectlOk('logs', 'web', '-c', 'main', '--previous'), 'drained');
  });

  // [sig-node] Sysctls should support sysctls
  on('host namespaces and sysctls work in Docker, and keep a pod off a process node', async (cluster) => {
    const peer = cluster.peer(1);
    await create(peer, 'host', {
      restartPolicy: 'Never',
      hostPID: true,
      hostIPC: true,
      securityContext: { sysctls: [{ name: 'net/ipv4/tcp_fin_timeout', value: '17' }] },
      containers: [
        {
          name: 'main',
          image,
          command: sh(
            'cat /proc/sys/net/ipv4/tcp_fin_timeout; for n in pid ipc; do busybox readlink /proc/self/ns/$n; done',
          ),
        },
      ],
    });
    if (runtime === 'process') {
      const explained = ({ message }) => message?.includes("process runtime, which can't apply a security context");
      return void (await waitFor(peer, 'host', 'unschedulable', ({ status }) => status.conditions?.some(explained)));
    }
    await waitFor(peer, 'host', 'done', ({ status }) => status.phase === 'Succeeded');
    const own = ['pid', 'ipc'].map((name) => readlinkSync(`/proc/self/ns/${name}`));
    assert.is(await peer.kubectlOk('logs', 'host'), `17\n${own.join('\n')}\n`);
  });

  nodeFeatureTests(on, { runtime, image, create, waitFor });

  // [sig-node] ConfigMap should be consumable as environment variable names with various prefixes
  // [sig-node] Secrets should be consumable as environment variable names variable names with various prefixes
  // [sig-node] Downward API should provide hostIPs as an env var
  // [sig-node] Security Context should support container.SecurityContext.RunAsUser And container.SecurityContext.RunAsGroup
  // [sig-node] Security Context should support pod.Spec.SecurityContext.RunAsUser And pod.Spec.SecurityContext.RunAsGroup
  if (runtime === 'docker') {
    on('containers get their environment, user and group', async (cluster) => {
      const peer = cluster.peer(1),
        metadata = { name: 'env' },
        prefixes = ['', 'p-', '1', '$_-'];
      await peer.api.json('POST', '/api/v1/namespaces/default/configmaps', { metadata, data: { 'c.1': 'a' } });
      await peer.api.json('POST', '/api/v1/namespaces/default/secrets', { metadata, stringData: { 's.1': 'b' } });
      const command = ['busybox', 'cat', '/proc/self/status', '/proc/self/environ'];
      await create(peer, 'env', {
        restartPolicy: 'Never',
        securityContext: { runAsUser: 1001, runAsGroup: 2001, seLinuxOptions: { level: 's0' } },
        containers: [
          { name: 'own', image, command, securityContext: { runAsUser: 1002, runAsGroup: 2002 } },
          {
            name: 'main',
            image,
            command,
            env: [{ name: 'IPS', valueFrom: { fieldRef: { fieldPath: 'status.hostIPs' } } }],
            envFrom: prefixes.flatMap((prefix) => [
              { prefix, configMapRef: metadata },
              { prefix, secretRef: metadata },
            ]),
          },
        ],
      });
      const { status } = await waitFor(peer, 'env', 'done', (pod) => pod.status.phase === 'Succeeded');
      const log = async (name) => (await peer.api.send('GET', `${pods}/env/log?container=${name}`)).body;
      assert.match(await log('own'), /Uid:\t1002.*\nGid:\t2002/);
      const output = await log('main'),
        variables = output.split(/[\n\0]/);
      assert.match(output, /Uid:\t1001.*\nGid:\t2001/);
      const expected = [`IPS=${status.hostIP}`, ...prefixes.flatMap((prefix) => [`${prefix}c.1=a`, `${prefix}s.1=b`])];
      assert.equal(
        expected.filter((each) => !variables.includes(each)),
        [],
      );
    });
  }

  on('a pod over its storage limit is evicted', async (cluster) => {
    const { status } = await waitFor(cluster.peer(1), 'greedy', 'evicted', (pod) => pod.status.reason === 'Evicted');
    assert.is(status.message, 'Container main exceeded its local ephemeral storage limit "1Mi".');
  });

  test.run();
}
