// Stand-ins for what a container finds when it runs.

import { expect } from './expect.ts';
import { container, env, image, outputOf, podSpec, runPod, scriptSpec } from './objects.ts';
import { standIn } from './stand-in.ts';

const real = { containers: 'required' };

for (const [resource, reference, encode, name] of [
  [
    'configmaps',
    'configMapRef',
    String,
    '[sig-node] ConfigMap should be consumable as environment variable names with various prefixes',
  ],
  [
    'secrets',
    'secretRef',
    btoa,
    '[sig-node] Secrets should be consumable as environment variable names variable names with various prefixes',
  ],
]) {
  standIn(
    name,
    async (t) => {
      const prefixes = ['', '1-', '$_-', 'ABC_', '#@!'];
      await t.create(resource, {
        metadata: { name: 'values' },
        data: { 'key-1': encode('one'), 'key-2': encode('two') },
      });
      const envFrom = prefixes.map((prefix) => ({ prefix, [reference]: { name: 'values' } }));
      const lines = (await outputOf(t, podSpec(t, { command: ['env'], envFrom }))).split('\n');
      const wanted = prefixes.flatMap((prefix) => [`${prefix}key-1=one`, `${prefix}key-2=two`]);
      expect(
        'missing variables',
        wanted.filter((line) => !lines.includes(line)),
        [],
      );
    },
    real,
  );
}

standIn(
  '[sig-node] Downward API should provide hostIPs as an env var',
  async (t) => {
    const variable = { name: 'HOST_IPS', valueFrom: { fieldRef: { apiVersion: 'v1', fieldPath: 'status.hostIPs' } } };
    expect(
      'the environment',
      await outputOf(t, podSpec(t, { command: ['env'], env: [variable] })),
      /^HOST_IPS=\d+(\.\d+){3}/m,
    );
  },
  real,
);

for (const [name, securityContext, expected] of [
  [
    '[sig-node] Security Context should support pod.Spec.SecurityContext.RunAsUser And pod.Spec.SecurityContext.RunAsGroup',
    {},
    /uid=1001 gid=2001/,
  ],
  [
    '[sig-node] Security Context should support container.SecurityContext.RunAsUser And container.SecurityContext.RunAsGroup',
    { runAsUser: 1002, runAsGroup: 2002 },
    /uid=1002 gid=2002/,
  ],
]) {
  standIn(
    name,
    async (t) => {
      const spec = podSpec(
        t,
        { command: ['id'], securityContext },
        { securityContext: { runAsUser: 1001, runAsGroup: 2001 } },
      );
      expect('the ids', await outputOf(t, spec), expected);
    },
    real,
  );
}

standIn(
  '[sig-node] Sysctls should support sysctls',
  async (t) => {
    const name = 'kernel.shm_rmid_forced';
    const spec = podSpec(t, { command: ['sysctl', name] }, { securityContext: { sysctls: [{ name, value: '1' }] } });
    expect('the setting', await outputOf(t, spec), `${name} = 1\n`);
  },
  real,
);

async function startDebugger(t) {
  await runPod(t, 'a');
  const command = ['sh', '-c', 'while true; do echo alive; sleep 2; done'];
  const added = container(t, { name: 'debugger', command, env: env({ SIM_PRINT: 'alive' }), stdin: true, tty: true });
  await t.patch('pods/a/ephemeralcontainers', { spec: { ephemeralContainers: [added] } }, 'strategic');
  await t.becomes('pods/a', { status: { ephemeralContainerStatuses: [{ state: { running: {} } }] } });
  if (t.cluster.exec) expect('exec', await t.exec('a', 'debugger', 'echo', 'here'), 'here\n');
  await t.eventually('its log', () => t.logs('a', 'debugger'), /alive/);
}

standIn('[sig-node] Ephemeral Containers will start an ephemeral container in an existing pod', startDebugger, {
  containers: 'optional',
});

standIn('[sig-node] Ephemeral Containers should update the ephemeral containers in an existing pod', async (t) => {
  const target = 'pods/a/ephemeralcontainers';
  await startDebugger(t);
  expect('before', (await t.get(target)).spec.ephemeralContainers, [{ name: 'debugger' }]);
  await t.update(target, ({ spec }) => spec.ephemeralContainers.push(container(t, { name: 'second' })));
  expect('after', (await t.get(target)).spec.ephemeralContainers, [{ name: 'debugger' }, { name: 'second' }]);
});

standIn(
  '[sig-node] ImageVolume should succeed with pod and pull policy of Always',
  async (t) => {
    const volumes = [{ name: 'files', image: { reference: image(t, 3), pullPolicy: 'Always' } }];
    await runPod(t, 'a', podSpec(t, { volumeMounts: [{ name: 'files', mountPath: '/volume' }] }, { volumes }));
    expect(
      'a file of the image',
      await t.exec('a', 'main', 'sh', '-c', 'cmp /volume/bin/busybox /bin/busybox 2>&1 && echo same || true'),
      'same\n',
    );
  },
  real,
);

/** Answers every gRPC call on port 5000 with the health status SERVING. */
const healthServer = `
  http2.createServer().on('stream', (stream) => {
    stream.on('error', () => {}).on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' })).resume();
    stream.respond({ 'content-type': 'application/grpc' }, { waitForTrailers: true });
    stream.end(Buffer.from([0, 0, 0, 0, 2, 8, 1]));
  }).listen(5000);`;

function runProbed(t, port) {
  const startupProbe = { tcpSocket: { port: 5000 }, periodSeconds: 1, failureThreshold: 120 };
  const livenessProbe = {
    grpc: { port },
    initialDelaySeconds: 1,
    periodSeconds: 1,
    timeoutSeconds: 10,
    failureThreshold: 1,
  };
  return t.create('pods', {
    metadata: { name: 'a' },
    spec: scriptSpec(t, healthServer, { startupProbe, livenessProbe }),
  });
}

standIn(
  '[sig-node] Probing container should *not* be restarted with a GRPC liveness probe',
  async (t) => {
    const healthy = { status: { containerStatuses: [{ ready: true, restartCount: 0 }] } };
    await runProbed(t, 5000);
    await t.becomes('pods/a', healthy);
    await t.cluster.sleep(10_000);
    expect('after ten probes', await t.get('pods/a'), healthy);
  },
  real,
);

standIn(
  '[sig-node] Probing container should be restarted with a GRPC liveness probe',
  async (t) => {
    await runProbed(t, 2333);
    await t.eventually('a restart', async () => (await t.get('pods/a')).status.containerStatuses?.[0].restartCount > 0);
  },
  real,
);
