// Takes a chart through its life with the Helm 4 program, which applies on the server and waits by watching.
// Each command goes to the next of three peers.

import { spawnSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { stringify } from 'yaml';
import { clusterTests, command } from './cluster.ts';
import { configMap, deployment, service } from './workloads.ts';

const hasHelm4 = spawnSync('helm', ['version', '--short'], { encoding: 'utf8' }).stdout?.startsWith('v4.');
const canRun = hasHelm4 && spawnSync('kubectl', ['version', '--client']).error === undefined;
if (!canRun) console.log('SKIP Helm 4 and kubectl are not both installed');
const on = clusterTests(
  test,
  { peers: 3, runtime: 'process', shared: 'clients' },
  canRun ? test : (name) => test.skip(name),
);

const namespace = 'helm-program';
const waiting = ['--wait', '--timeout=50s'];

const runOnce = (script) => ({
  restartPolicy: 'Never',
  containers: [{ name: 'script', image: 'shoal.dev/host', command: ['sh', '-c', script] }],
});

const chartFiles = {
  'Chart.yaml': { apiVersion: 'v2', name: 'shop', version: '1.0.0', kubeVersion: '>=1.36.0' },
  'values.yaml': { colour: 'red', migration: 'true', hasService: true },
  'crds/sales.yaml': {
    apiVersion: 'apiextensions.k8s.io/v1',
    kind: 'CustomResourceDefinition',
    metadata: { name: 'sales.shop.example.com' },
    spec: {
      group: 'shop.example.com',
      scope: 'Namespaced',
      names: { plural: 'sales', kind: 'Sale' },
      versions: [
        {
          name: 'v1',
          served: true,
          storage: true,
          schema: { openAPIV3Schema: { type: 'object', properties: { colour: { type: 'string' } } } },
        },
      ],
    },
  },
  'templates/sale.yaml': {
    apiVersion: 'shop.example.com/v1',
    kind: 'Sale',
    metadata: { name: 'spring' },
    colour: '{{ .Values.colour }}',
  },
  'templates/settings.yaml': configMap('settings', {
    colour: '{{ .Values.colour }}',
    firstColour:
      '{{ lookup `v1` `ConfigMap` .Release.Namespace `settings` | dig `data` `firstColour` .Values.colour }}',
  }),
  'templates/deployment.yaml': deployment('web', 2, { hostname: '{{ .Values.colour }}' }),
  'templates/service.yaml': `{{ if .Values.hasService }}\n${stringify(service('web'))}{{ end }}`,
  'templates/migration.yaml': {
    apiVersion: 'batch/v1',
    kind: 'Job',
    metadata: { name: 'migration', annotations: { 'helm.sh/hook': 'pre-install,pre-upgrade' } },
    spec: { backoffLimit: 0, template: { spec: runOnce('{{ .Values.migration }}') } },
  },
  'templates/test.yaml': {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name: 'smoke-test', annotations: { 'helm.sh/hook': 'test' } },
    spec: runOnce('echo the shop is {{ .Values.colour }}'),
  },
};

const chartOf = (cluster) => join(cluster.dir, 'shop');

function writeChart(cluster) {
  for (const [name, content] of Object.entries(chartFiles)) {
    const path = join(chartOf(cluster), name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, typeof content === 'string' ? content : stringify(content, { lineWidth: 0 }));
  }
}

let turn = 0;

function helm(cluster, ...args) {
  const { kubeconfig } = cluster.peers[turn++ % cluster.peers.length];
  const cache = `KUBECACHEDIR=${join(cluster.dir, 'helm-cache')}`;
  return command('env', [cache, 'helm', '--kubeconfig', kubeconfig, '--namespace', namespace, ...args]);
}

async function helmOk(cluster, ...args) {
  const { code, stdout, stderr } = await helm(cluster, ...args);
  assert.is(code, 0, `helm ${args.join(' ')}: ${stderr}${stdout}`);
  return stdout;
}

const upgradeArguments = (cluster, ...flags) => ['upgrade', 'shop', chartOf(cluster), ...waiting, ...flags];
const kubectl = (cluster, ...args) => cluster.peer(1).kubectlOk('--namespace', namespace, ...args);
const field = (cluster, object, template) => kubectl(cluster, 'get', object, '-o', `jsonpath=${template}`);
const colours = (cluster) => field(cluster, 'configmap/settings', '{.data.firstColour} {.data.colour}');
const rollout = (cluster) =>
  field(cluster, 'deployment/web', '{.spec.template.spec.hostname} {.status.updatedReplicas} {.status.readyReplicas}');

on('helm install creates definitions, runs its hook and waits for the pods', async (cluster) => {
  writeChart(cluster);
  await helmOk(cluster, 'install', 'shop', chartOf(cluster), '--create-namespace', ...waiting);
  assert.is(await rollout(cluster), 'red 2 2');
  assert.is(await field(cluster, 'job/migration', '{.status.succeeded}'), '1');
  assert.is(await field(cluster, 'sale/spring', '{.colour} {.metadata.managedFields[0].operation}'), 'red Apply');
  assert.match(await helmOk(cluster, 'test', 'shop', '--logs'), 'the shop is red');
});

on("helm upgrade stops at another manager's field, unless it is forced", async (cluster) => {
  await kubectl(cluster, 'patch', 'configmap/settings', '-p', '{"data":{"colour":"green"}}');
  const upgrade = upgradeArguments(cluster, '--set=colour=blue,hasService=false');
  assert.match((await helm(cluster, ...upgrade)).stderr, /conflict with "kubectl-patch".*\.data\.colour/);
  await helmOk(cluster, ...upgrade, '--force-conflicts');
  assert.is(await colours(cluster), 'red blue');
  assert.is(await rollout(cluster), 'blue 2 2');
  assert.is(await kubectl(cluster, 'get', 'services', '-o', 'name'), '');
});

on('a failed hook stops an upgrade, and helm rollback restores the first revision', async (cluster) => {
  const { stderr } = await helm(cluster, ...upgradeArguments(cluster, '--set=colour=pink,migration=false'));
  assert.match(stderr, 'pre-upgrade hooks failed');
  assert.is(await colours(cluster), 'red blue');
  await helmOk(cluster, 'rollback', 'shop', '1', ...waiting);
  assert.is(await rollout(cluster), 'red 2 2');
  assert.is(await kubectl(cluster, 'get', 'services', '-o', 'name'), 'service/web\n');
  const history = JSON.parse(await helmOk(cluster, 'history', 'shop', '-o', 'json'));
  assert.equal(
    history.map(({ status }) => status),
    ['superseded', 'failed', 'superseded', 'failed', 'deployed'],
  );
});

on('helm uninstall waits until the objects are gone', async (cluster) => {
  // Helm's watcher takes an object that it hasn't listed yet for deleted, and can then give up at once. Its polling doesn't.
  await helmOk(cluster, 'uninstall', 'shop', '--cascade=foreground', '--wait=legacy', '--timeout=50s');
  assert.is(await kubectl(cluster, 'get', 'deployments,replicasets,services,sales,secrets', '-o', 'name'), '');
});

test.run();
