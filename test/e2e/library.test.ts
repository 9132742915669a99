// The library, the examples and `shoal rehearse` against a real peer.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { parse } from 'yaml';
import { backupKind } from '../../examples/controller/backup.mts';
import fixed from '../../examples/controller/fixed.mts';
import machine from '../../examples/controller/machine.mts';
import { connect, readInventory, runController } from '../../runtime/index.ts';
import { readYamlDocuments } from '../../runtime/host/yaml-file.ts';
import { clusterTests, shoalCommand, until } from './cluster.ts';
import { fetchPage } from './workloads.ts';

const step = clusterTests(test, { peers: 1, runtime: 'process' });

async function apply(client, file) {
  for (const object of readYamlDocuments(file)) await client.apply(object);
}

step(
  'rehearse reads the cluster with the documented role, which can neither write nor see Secrets',
  async (cluster) => {
    const admin = connect({ kubeconfig: cluster.peer(1).kubeconfig });
    await apply(admin, 'examples/hello.yaml');
    await apply(admin, 'examples/rehearse-role.yaml');
    const hello = { apiVersion: 'apps/v1', kind: 'Deployment', metadata: { name: 'hello' } };
    await until(
      'hello is ready',
      async () => {
        const { spec, status } = await admin.get(hello);
        return status?.readyReplicas === spec.replicas;
      },
      60_000,
    );
    const {
      status: { token },
    } = await admin.request('POST', '/api/v1/namespaces/kube-system/serviceaccounts/rehearse/token', {
      apiVersion: 'authentication.k8s.io/v1',
      kind: 'TokenRequest',
      spec: {},
    });
    const config = parse(readFileSync(cluster.peer(1).kubeconfig, 'utf8'));
    const kubeconfig = join(cluster.dir, 'reader.json');
    writeFileSync(
      kubeconfig,
      JSON.stringify({ ...config, users: config.users.map(({ name }) => ({ name, user: { token } })) }),
    );
    assert.is(
      (
        await connect({ kubeconfig })
          .list({ apiVersion: 'v1', kind: 'Secret' })
          .catch((error) => error)
      ).code,
      403,
    );

    const { code, stdout, stderr } = await shoalCommand(
      'rehearse',
      '--kubeconfig',
      kubeconfig,
      '--jobs',
      '2',
      '--no-fixes',
      '-o',
      'json',
    );
    assert.is(code, 1, stderr);
    const {
      applications: [application],
      trials,
      assumptions,
    } = JSON.parse(stdout);
    assert.equal([application.name, application.startup.source], ['hello', 'measured']);
    assert.equal(
      trials.map(({ outcomes }) => outcomes[application.id].obstacle),
      ['quorum', 'room'],
    );
    assert.match(assumptions.join(), 'Voters: peer-1');
    assert.equal(
      (await readInventory(admin)).members.map(({ name, voter }) => [name, voter]),
      [['peer-1', true]],
    );
  },
);

step('the simulated controllers run unchanged, and outlast a restart of the peer', async (cluster) => {
  const { kubeconfig } = cluster.peer(1);
  const client = connect({ kubeconfig });
  await apply(client, 'examples/controller/crd.yaml');
  const controllers = Object.entries({ default: fixed, 'kube-public': machine });
  const running = controllers.map(([namespace, controller]) =>
    runController({ ...controller, namespace }, { kubeconfig, log() {} }),
  );
  async function backUp(name) {
    for (const [namespace] of controllers) {
      const backup = { ...backupKind, metadata: { name, namespace }, spec: { database: name } };
      await until('the Backup is created', () => client.apply(backup).catch(() => null), 60_000);
      await until('it has a Job', async () => (await client.get(backup)).status?.job, 90_000);
    }
  }
  try {
    await backUp('before');
    await cluster.peer(1).kill();
    await cluster.peer(1).start();
    await backUp('after');
    assert.is((await client.list({ apiVersion: 'batch/v1', kind: 'Job' })).items.length, 4);
  } finally {
    for (const controller of running) controller.stop();
  }
});

step('the example without Docker answers on its node port', async (cluster) => {
  const { kubeconfig, hostIP } = cluster.peer(1);
  await apply(connect({ kubeconfig }), 'examples/without-docker.yaml');
  const page = await until('a page', () => fetchPage(`http://${hostIP}:30090/hello`).catch(() => null), 60_000);
  assert.match(page, /^HELLO from shout-/);
});

test.run();
