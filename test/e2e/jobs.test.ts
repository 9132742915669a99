// Jobs on a cluster of three, with the project's own campaign: the simulator's seeds, in parts, as an Indexed
// Job. Pods are processes of this machine, so `shoal` is put on their path.

import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { parse, stringify } from 'yaml';
import type { Job } from '../../cluster/objects/kinds/job.ts';
import type { Cluster } from './cluster.ts';
import { clusterTests } from './cluster.ts';

const found = spawnSync('kubectl', ['version', '--client']).error === undefined;
if (!found) console.log('SKIP kubectl not installed');
const on = clusterTests(test, { peers: 3, runtime: 'process', shared: 'clients' }, found ? test : (name) => test.skip(name));

const source = (path: string): string => fileURLToPath(new URL(`../../${path}`, import.meta.url));

/** What the command line prints, with this checkout and its Node in the place of the image's. */
function campaign(dir: string): string {
  const flags = [
    '--seeds', '1..4', '--shards', '2', '--parallelism', '2', '--peers', '3',
    '--minutes', '0.5', '--classes', 'crash', '--users', 'deployer-1,registrar-1', '--image', 'shoal.dev/host',
  ];
  const { stdout, stderr } = spawnSync(process.execPath, [source('sim/main.ts'), 'job', ...flags]);
  assert.is(stderr.toString(), '');
  const job = parse(stdout.toString()) as Job, { template } = job.spec;
  const containers = template.spec.containers.map((container) => ({
    ...container, workingDir: source(''), env: [...container.env ?? [], { name: 'PATH', value: `${dirname(process.execPath)}:/usr/bin:/bin` }],
  }));
  const spec = { ...job.spec, template: { ...template, spec: { ...template.spec, containers } } };
  return write(dir, 'campaign', { ...job, spec });
}

function write(dir: string, name: string, object: object): string {
  const path = join(dir, `${name}.yaml`);
  writeFileSync(path, stringify(object));
  return path;
}

const script = (name: string, text: string, spec: object = {}): object => ({
  apiVersion: 'batch/v1', kind: 'Job', metadata: { name },
  spec: { ...spec, template: { spec: {
    restartPolicy: 'Never', terminationGracePeriodSeconds: 1,
    tolerations: [{ key: 'node.kubernetes.io/unreachable', operator: 'Exists', effect: 'NoExecute', tolerationSeconds: 5 }],
    containers: [{ name: 'c', image: 'shoal.dev/host', command: ['sh', '-c', text] }],
  } } },
});

const waitFor = (cluster: Cluster, condition: string, name: string): Promise<string> =>
  cluster.peer(2).kubectlOk('wait', `--for=condition=${condition}`, `job/${name}`, '--timeout=120s');

on('a campaign of the simulator runs in parts, and each part once', async (cluster) => {
  const one = cluster.peer(1), other = cluster.peer(3);
  const applied = await one.kubectl('apply', '-f', campaign(cluster.dir));
  assert.equal([applied.stdout, applied.stderr], ['job.batch/shoal-sim created\n', '']);
  assert.is(await waitFor(cluster, 'complete', 'shoal-sim'), 'job.batch/shoal-sim condition met\n');
  const path = 'jsonpath={.status.succeeded} {.status.completedIndexes} [{.status.failedIndexes}]';
  assert.is(await other.kubectlOk('get', 'job', 'shoal-sim', '-o', path), '2 0,1 []');
  const logs = await other.kubectlOk('logs', '-l', 'batch.kubernetes.io/job-name=shoal-sim', '--tail=-1');
  assert.is(logs.match(/^2 seeds, 0 failed/gm)?.length, 2, logs);
  assert.match(await one.kubectlOk('get', 'jobs'),
    /^NAME +STATUS +COMPLETIONS +DURATION +AGE\nshoal-sim +Complete +2\/2 +\d+s +\d+s\n$/);
  const told = await one.kubectlOk('describe', 'job', 'shoal-sim');
  for (const line of [
    /^Completion Mode: +Indexed$/m, /^Pods Statuses: +0 Active \(0 Ready\) \/ 2 Succeeded \/ 0 Failed$/m,
    /^Completed Indexes: +0,1$/m, /Normal +SuccessfulCreate .* job-controller +Created pod: shoal-sim-0-/,
    /Normal +Completed .* job-controller +Job completed$/m,
  ]) assert.match(told, line);
});

on('an index finds its number and its name; an exit code ends a Job', async (cluster) => {
  const one = cluster.peer(1), text = 'echo $JOB_COMPLETION_INDEX $HOSTNAME';
  const parts = { completionMode: 'Indexed', completions: 3, parallelism: 3 };
  await one.kubectlOk('apply', '-f', write(cluster.dir, 'names', script('names', text, parts)));
  const policy = { rules: [{ action: 'FailJob', onExitCodes: { operator: 'In', values: [42] } }] };
  await one.kubectlOk('apply', '-f',
    write(cluster.dir, 'bad', script('bad', 'exit 42', { podFailurePolicy: policy })));
  await waitFor(cluster, 'complete', 'names');
  const logs = await one.kubectlOk('logs', '-l', 'job-name=names');
  assert.equal(logs.trim().split('\n').sort(), ['0 names-0', '1 names-1', '2 names-2']);
  await waitFor(cluster, 'failed', 'bad');
  const reason = 'jsonpath={.status.conditions[?(@.type=="Failed")].message}';
  assert.match(await one.kubectlOk('get', 'job', 'bad', '-o', reason),
    /^Container c for pod default\/bad-\w+ failed with exit code 42 matching FailJob rule at index 0$/);
});

on('a CronJob makes Jobs; one made by hand from it runs too', async (cluster) => {
  const one = cluster.peer(1), program = ['--image=shoal.dev/host', '--', 'echo', 'due'];
  const made = await one.kubectl('create', 'cronjob', 'tick', '--schedule=@every 2s', ...program);
  assert.equal([made.stdout, made.stderr], ['cronjob.batch/tick created\n', '']);
  await one.kubectlOk('wait', '--for=jsonpath={.status.lastSuccessfulTime}', 'cronjob/tick', '--timeout=30s');
  await one.kubectlOk('create', 'job', 'by-hand', '--from=cronjob/tick');
  await waitFor(cluster, 'complete', 'by-hand');
  assert.is(await one.kubectlOk('logs', 'job/by-hand'), 'due\n');
  assert.match(await one.kubectlOk('get', 'cronjobs'), /^tick +@every 2s +<none> +False +\d +\d+s +\d+s$/m);
  await one.kubectlOk('delete', 'cronjob', 'tick');
});

on('each end is counted once though the leader dies; what is deleted leaves nothing', async (cluster) => {
  const spec = { completions: 6, parallelism: 3, backoffLimit: 20 };
  await cluster.peer(1).kubectlOk('apply', '-f', write(cluster.dir, 'many', script('many', 'sleep 2', spec)));
  const leader = await cluster.leader();
  await leader.kill();
  const [one] = cluster.peers.filter((peer) => peer !== leader);
  assert.ok(one !== undefined);
  await one.kubectlOk('wait', '--for=jsonpath={.status.succeeded}=6', 'job/many', '--timeout=50s');
  // As in Kubernetes it is complete once none of its pods can run any more: the machine has to tell.
  await leader.start();
  await one.kubectlOk('wait', '--for=condition=complete', 'job/many', '--timeout=50s');
  assert.is(await one.kubectlOk('get', 'job', 'many', '-o', 'jsonpath={.status.succeeded}'), '6');
  await one.kubectlOk('apply', '-f', write(cluster.dir, 'long', script('long', 'sleep 600')));
  await one.kubectlOk('wait', '--for=jsonpath={.status.ready}=1', 'job/long', '--timeout=60s');
  await one.kubectlOk('delete', 'jobs', '--all', '--cascade=foreground', '--timeout=60s');
  assert.is(await one.kubectlOk('get', 'jobs,pods', '-o', 'name'), '');
});

test.run();
