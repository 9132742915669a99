// `kubectl drain` as it comes: a node is emptied through another peer, as fast as the disruption budgets of
// its pods let it be.

import { spawnSync } from 'node:child_process';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { PodDisruptionBudget } from '../../cluster/api/verbs/budget.ts';
import { clusterTests, figure, until } from './cluster.ts';
import type { Cluster, TestPeer } from './cluster.ts';
import { deployment, helloImage, paths, readyPods } from './workloads.ts';

const installed = spawnSync('kubectl', ['version', '--client']).status === 0;
if (!installed) console.log('SKIP kubectl is not installed');
const on = clusterTests(test, { peers: 3, runtime: 'process' }, installed ? test : (name) => test.skip(name));

const budgets = '/apis/policy/v1/namespaces/default/poddisruptionbudgets';

const drain = (node: string): string[] =>
  ['drain', node, '--ignore-daemonsets', '--force', '--delete-emptydir-data', '--timeout=50s'];

const budgetOf = ({ api }: TestPeer): Promise<PodDisruptionBudget> =>
  api.json<PodDisruptionBudget>('GET', `${budgets}/web`);

async function podsOn({ api }: TestPeer, node: string): Promise<number> {
  return (await api.pods()).filter(({ spec }) => spec.nodeName === node).length;
}

/** Six pods, two on each node, of which one may be missing; and one that nobody brings back. */
async function workload(cluster: Cluster): Promise<void> {
  const { api } = cluster.peer(1);
  await api.json('POST', paths.deployments, deployment('web', 6));
  await api.json('POST', budgets, {
    metadata: { name: 'web' }, spec: { maxUnavailable: 1, selector: { matchLabels: { app: 'web' } } },
  });
  await api.json('POST', paths.pods, {
    metadata: { name: 'alone' },
    spec: {
      nodeName: 'peer-2', terminationGracePeriodSeconds: 1, containers: [{ name: 'page', image: helloImage }],
    },
  });
  await until('six ready pods', async () => (await readyPods(api, 'app=web')).length === 6, 30_000);
  await until('a budget that was counted', async () =>
    (await budgetOf(cluster.peer(2))).status?.disruptionsAllowed === 1, 5_000);
}

on('a drain takes one pod after the other, and no more than may be missing', async (cluster) => {
  await workload(cluster);
  const peer = cluster.peer(3), start = performance.now();
  assert.ok(await podsOn(peer, 'peer-2') >= 3);
  let fewest = 6, drained = false;
  const draining = peer.kubectl(...drain('peer-2')).finally(() => { drained = true; });
  while (!drained) fewest = Math.min(fewest, (await readyPods(cluster.peer(1).api, 'app=web')).length);
  const { code, stdout, stderr } = await draining;
  figure('kubectl: drain of a node that has to wait for a budget', performance.now() - start);
  assert.is(code, 0, `${stdout}${stderr}`);
  assert.match(stdout, /^node\/peer-2 cordoned$/m);
  assert.match(stdout, /^pod\/alone evicted$/m);
  assert.match(stdout, /^node\/peer-2 drained$/m);
  assert.match(stderr, /will retry after 5s\): Cannot evict pod as it would violate/);
  assert.is(await podsOn(peer, 'peer-2'), 0);
  assert.is(fewest, 5);
});

on('a drain waits for as long as the budget allows nothing', async (cluster) => {
  const peer = cluster.peer(2);
  await peer.kubectlOk('patch', 'pdb', 'web', '--type=merge', '-p', '{"spec":{"maxUnavailable":0}}');
  await until('the budget is closed', async () => {
    const { metadata, status } = await budgetOf(peer);
    return status?.observedGeneration === metadata.generation && status?.disruptionsAllowed === 0;
  }, 5_000);
  // With the budget still open, the planner would begin to move pods back.
  await peer.kubectlOk('uncordon', 'peer-2');
  const draining = peer.kubectlStream(...drain('peer-3'));
  await until('it waits', () => draining.text().includes('will retry after 5s'), 10_000);
  assert.is((await readyPods(peer.api, 'app=web')).length, 6);
  await peer.kubectlOk('delete', 'pdb', 'web');
  await until('it goes on', () => draining.text().includes('node/peer-3 drained'), 20_000);
  await draining.end();
  assert.is(await podsOn(peer, 'peer-3'), 0);
  await peer.kubectlOk('uncordon', 'peer-3');
});

test.run();
