// One cluster on three hosts, each with its own Docker engine. Hosts 1 and 2 share a LAN and host 3 is behind a
// router, so on the default pod network every test crosses both direct routes and WireGuard. Later tests use the pods
// of earlier ones.

import { test } from 'uvu';
import { printLogs, startHostCluster } from './host-cluster.ts';
import { needingHosts } from './hosts.ts';
import { applicationTests } from './three-hosts/applications.ts';
import { imageTests } from './three-hosts/images.ts';
import { isolationTests } from './three-hosts/isolation.ts';
import { networkFaultTests, podNetworkTests, serviceTests } from './three-hosts/network.ts';

const register = needingHosts(test);
let started = null,
  failed = false;

function clusterTest(name, body) {
  register(name, async () => {
    if (failed) throw new Error('not run, because an earlier test failed');
    failed = true;
    const cluster = await (started ??= startHostCluster({ lans: [0, 0, 1], inMemory: true }));
    const startMs = performance.now();
    try {
      await body(cluster);
    } catch (error) {
      printLogs(cluster.peers);
      console.log(await cluster.peer(1).kubectl('get', 'pods', '-o', 'wide').catch(String));
      console.log(await cluster.peer(1).kubectl('get', 'events', '--field-selector=type=Warning').catch(String));
      throw error;
    }
    failed = false;
    console.log(`  ${name} (${((performance.now() - startMs) / 1000).toFixed(1)} s)`);
  });
}

test.after(async () => {
  await (await started?.catch(() => null))?.close();
});

podNetworkTests(clusterTest);
serviceTests(clusterTest);
isolationTests(clusterTest);
applicationTests(clusterTest);
imageTests(clusterTest);
networkFaultTests(clusterTest);

test.run();
