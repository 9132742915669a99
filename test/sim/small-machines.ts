// Test fixtures: simulated machines with little memory, and services without memory requests. A container with the
// image `mib-400` uses 400 MiB.

import { isReady } from '../../cluster/objects/conditions.ts';
import { isActive } from '../../cluster/objects/kinds/pod-state.ts';
import { resources } from '../../cluster/objects/objects.ts';
import { list } from '../../cluster/state/query.ts';
import { loadScenario } from '../../sim/scenario/file/load.ts';
import { withCluster } from '../../sim/scenario/runner/simulated/cluster.ts';
import { enforceMemory } from '../../sim/scenario/runner/simulated/memory.ts';
import { watchRest } from '../../sim/scenario/runner/simulated/rest.ts';
import { prepareNodes } from '../../sim/scenario/runner/setup.ts';

export function service(name, mib, container = {}) {
  const labels = { app: name };
  const template = { metadata: { labels }, spec: { containers: [{ name, image: `mib-${mib}`, ...container }] } };
  const spec = { selector: { matchLabels: labels }, template };
  return { apiVersion: 'apps/v1', kind: 'Deployment', metadata: { name, namespace: 'default' }, spec };
}

/** Runs `script` on three simulated machines. Each evicts pods once its pods use more than `roomMiB` in total. */
export async function onSmallMachines({ roomMiB, sizes, seed = 1 }, script) {
  const scenario = await loadScenario({
    duration: '1h',
    nodes: [{ count: 3, cpu: 2, memory: `${roomMiB + 100}Mi` }],
    images: sizes.map((mib) => ({ match: `mib-${mib}`, memory: { start: `${mib}Mi` } })),
  });
  return withCluster({ ...scenario, seed }, async (cluster) => {
    await prepareNodes(cluster);
    enforceMemory(cluster);
    watchRest(cluster);
    return script(siteOf(cluster));
  });
}

function siteOf(cluster) {
  const { client, events, world } = cluster;
  const pods = () => list(cluster.state(), resources.pods);
  const podsOf = (name) => pods().filter((pod) => pod.metadata.labels.app === name && isActive(pod));
  const kills = new Set();
  events.on('commit', () => {
    for (const { metadata, status } of pods()) {
      const restarts = status?.containerStatuses?.[0]?.restartCount ?? 0;
      if (restarts > 0) kills.add(`${metadata.name} restarted ${restarts} times`);
      if (status?.reason === 'Evicted') kills.add(`${metadata.name} evicted`);
    }
  });
  return {
    cluster,
    client,
    podsOf,
    kills: () => [...kills],
    /** Where the service runs, or undefined if it is down. */
    nodeOf: (name) =>
      podsOf(name).find((pod) => isReady(pod) && !cluster.offline.has(pod.spec.nodeName))?.spec.nodeName,
    get: (path) => client.request('GET', `/shoal/v1/${path}`),
    /** Applies the services, and gives the cluster time to measure their memory. */
    async deploy(...services) {
      for (const each of services) await client.apply(each);
      await cluster.sleep(40_000);
    },
    fail(node) {
      cluster.offline.set(node, 1);
      events.emit('reachability');
      world.crash(cluster.machine(node).number, true);
    },
  };
}
