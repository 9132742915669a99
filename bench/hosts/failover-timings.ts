// Counts the requests that fail while one of three hosts is cut off, under Shoal's timings and under Kubernetes'.
// `npm run bench failover-timings CUT:STARTUP…` takes other cases, in seconds. Needs root, Docker and gcc.

import { setTimeout as sleep } from 'node:timers/promises';
import { assert } from '../../cluster/assert.ts';
import { timingsConfigMap } from '../../cluster/state/nodes/timings.ts';
import { patienceMs, startHostCluster } from '../../test/e2e/host-cluster.ts';
import { deploy, importService, sendLoad } from './cascades/hosts.ts';
import { defaults } from './cascades/settings.ts';
import { runTrial } from '../../test/trials/runner/trial.ts';

const cases = process.argv.length > 2 ? process.argv.slice(2) : ['5:20', '15:120', 'Infinity:1'];
const shoal = { nodeGraceSeconds: 0, tolerationSeconds: 5 };
const kubernetes = { nodeGraceSeconds: 50, tolerationSeconds: 300 };
/** 75% of what three pods can serve. */
const rate = 90;
/** Arrivals are random, and so is the moment at which a cut is noticed. */
const noise = rate;

const cluster = await startHostCluster({ lans: [0, 0, 0], inMemory: true });
await runTrial({ cluster }, async () => {
  await importService(cluster);
  for (const [cutSeconds, startupSeconds] of cases.map((each) => each.split(':').map(Number))) {
    const ours = await failedRequests(shoal, cutSeconds, startupSeconds);
    const theirs = await failedRequests(kubernetes, cutSeconds, startupSeconds);
    console.log(
      `cut ${cutSeconds} s, start-up ${startupSeconds} s: ${ours} fail, and ${theirs} with Kubernetes' timings`,
    );
    assert(ours <= theirs + noise, "Shoal's timings fail more requests");
  }
});

/** Counts until 25 s after the host or the replacement should be serving, and checks that one of them is. */
async function failedRequests(timings, cutSeconds, startupSeconds) {
  const [first, , third] = cluster.peers;
  const data = Object.fromEntries(Object.entries(timings).map(([key, value]) => [key, String(value)]));
  await first.apply({ apiVersion: 'v1', kind: 'ConfigMap', metadata: timingsConfigMap, data });
  const setting = { ...defaults, name: 'web', rate, queue: 16, startupSeconds };
  await deploy(cluster, [setting]);
  const seconds = Math.min(cutSeconds, timings.nodeGraceSeconds + timings.tolerationSeconds + startupSeconds) + 25;
  let replicas = '';
  const [{ counts }] = await sendLoad(cluster, [setting], seconds + 5, async () => {
    await sleep(5_000);
    third.cut();
    const healed = sleep(Math.min(cutSeconds, seconds) * 1000).then(third.heal);
    await sleep((seconds - 3) * 1000);
    replicas = await first.kubectl(
      'get',
      'deployment/web',
      '-o',
      'jsonpath={.status.readyReplicas}/{.status.replicas}',
    );
    await healed;
  });
  assert(replicas === '3/3', `${replicas} replicas were ready at the end`);
  await first.kubectl('wait', '--for=condition=Ready', 'node/host-3', `--timeout=${patienceMs}ms`);
  // A node that fails again sooner counts as flapping.
  await sleep(30_000);
  return counts.slice(5).reduce((sum, { requests, succeeded }) => sum + requests - succeeded, 0);
}
