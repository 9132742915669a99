// A rolling upgrade of three hosts under HTTP and write load, with a rollback on the way.

import { cpSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { assert } from '../../../cluster/assert.ts';
import { canonicalText } from '../../../cluster/canonical.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import { until } from '../../e2e/cluster.ts';
import { patienceMs, shoalCommand, startHostCluster } from '../../e2e/host-cluster.ts';
import type { HostCluster, HostPeer } from '../../e2e/host-cluster.ts';
import { count, printTable } from '../../../bench/figures.ts';
import { measure, rollOut, web } from '../load/applications.ts';
import { longestPauseMs, lostWrites, startWrites } from '../load/write-load.ts';
import type { Ack } from '../load/write-load.ts';

const steadyMs = 4_000;
/** The previous release doesn't announce a restart, so a slow one would cost the node its pods. */
const tolerant = { containers: [web], tolerations: [{ operator: 'Exists', effect: 'NoExecute' }] };

export async function upgradeUnderLoad(previous: readonly string[]): Promise<void> {
  const cluster = await startHostCluster({ lans: [0, 0, 1], shoal: previous, inMemory: true });
  const first = cluster.peer(1),
    second = cluster.peer(2),
    third = cluster.peer(3);
  const acks: Ack[] = [],
    rows: string[][] = [];
  const stopWrites = startWrites(cluster, acks);

  async function shoal(...args: string[]): Promise<void> {
    console.log(await second.ok([...shoalCommand, ...args, '--kubeconfig', second.kubeconfig]));
  }

  const steps = {
    'previous release': () => first.kubectl('create', 'quota', 'counted', '--hard=pods=100,configmaps=1M'),
    'upgrade of host 2, hold': () => restart(second, shoalCommand).then(() => shoal('upgrade', 'hold')),
    'upgrade of host 3': () => restart(third, shoalCommand),
    'rollback of host 3': () => restart(third, previous),
    'upgrade of host 1': () => restart(first, shoalCommand).then(() => shoal('status')),
    'upgrade of host 3 again': async () => {
      await third.stop();
      cpSync(logOf(third), oldLogOf(third), { recursive: true });
      await third.start();
    },
    'shoal upgrade finish': () => shoal('upgrade', 'finish'),
    'rollout restart, no preStop': () => rollOut(cluster),
  };
  async function observe(name: string, act: () => Promise<unknown>): Promise<void> {
    const from = acks.length,
      before = await podsOf(second);
    await act();
    await sleep(steadyMs);
    await compareLists(cluster);
    const restarted = restarts(before, await podsOf(second));
    for (const line of restarted) console.log(`${name}: ${line}`);
    assert(restarted.length === 0 || name.startsWith('rollout'), `pods were restarted in the step "${name}"`);
    rows.push([name, count(acks.length - from), count(longestPauseMs(acks, from)), count(restarted.length)]);
  }

  await measure('Upgrade, 200 requests a second', cluster, tolerant, {
    ...Object.fromEntries(Object.entries(steps).map(([name, act]) => [name, () => observe(name, act)])),
    'checks, and the old release refused': async () => {
      stopWrites();
      printTable(
        'Writes; all peers listed the same objects after each step',
        ['step', 'writes', 'longest pause (ms)', 'pods restarted'],
        rows,
      );
      const acknowledged = [...acks];
      assert((await lostWrites(first, acknowledged)) === 0, 'acknowledged writes were lost');
      await compareStates(cluster);
      console.log(
        `None of ${count(acknowledged.length)} writes was lost, and the three states are equal byte for byte.`,
      );
      await tryPrevious(cluster, previous);
    },
  });
}

const logOf = (peer: HostPeer): string => join(dirname(peer.kubeconfig), 'log');
const oldLogOf = (peer: HostPeer): string => join(peer.dir, 'old-log');

async function restart(peer: HostPeer, shoal: readonly string[]): Promise<void> {
  await peer.stop();
  await peer.start([...shoal, 'start']);
  await until(`${peer.name} to catch up`, () => peer.kubectl('get', '--raw', '/readyz'), patienceMs);
}

async function podsOf(peer: HostPeer): Promise<readonly Pod[]> {
  return (JSON.parse(await peer.kubectl('get', '--raw', '/api/v1/pods')) as { items: Pod[] }).items;
}

function restarts(before: readonly Pod[], after: readonly Pod[]): string[] {
  const ownerOf = (pod: Pod): string | undefined => pod.metadata.ownerReferences?.[0]?.uid;
  return before.flatMap((pod) => {
    const which = `${pod.metadata.name} on ${pod.spec.nodeName}`;
    const now = after.find(({ metadata }) => metadata.uid === pod.metadata.uid);
    if (now === undefined) {
      return [
        `${which} was ${after.some((other) => ownerOf(other) === ownerOf(pod)) ? 'evicted' : 'replaced by a rollout'}`,
      ];
    }
    const [was, is] = [pod, now].map(({ status }) => status?.containerStatuses?.[0]);
    return was?.containerID === is?.containerID ? [] : [`${which} restarted: ${JSON.stringify(is?.lastState)}`];
  });
}

/** Works on both releases, and while writes go on. */
async function compareLists({ peers, peer }: HostCluster): Promise<void> {
  const list = async (
    from: HostPeer,
    path: string,
  ): Promise<{ metadata: { resourceVersion: string }; items: unknown }> =>
    JSON.parse(await from.kubectl('get', '--raw', `/api/v1/${path}`));
  for (const resource of ['pods', 'services', 'resourcequotas']) {
    const { metadata, items } = await list(peer(1), resource);
    for (const other of peers.slice(1)) {
      const theirs = await list(
        other,
        `${resource}?resourceVersionMatch=Exact&resourceVersion=${metadata.resourceVersion}`,
      );
      assert(canonicalText(theirs.items) === canonicalText(items), `the ${resource} of ${other.name} differ`);
    }
  }
}

/** Tries again while the last writes settle. */
async function compareStates({ peers }: HostCluster): Promise<void> {
  await until(
    'equal states',
    async () => {
      const states = await Promise.all(peers.map((peer) => peer.kubectl('get', '--raw', '/shoal/v1/backup')));
      return new Set(states).size === 1;
    },
    patienceMs / 4,
  );
}

async function tryPrevious({ peer }: HostCluster, previous: readonly string[]): Promise<void> {
  const member = peer(1),
    host = peer(3),
    home = dirname(host.kubeconfig);
  async function refused(what: string, ...args: string[]): Promise<void> {
    const { code, stdout, stderr } = await host.run(['timeout', '60', ...previous, ...args]);
    const reason = /.*feature level.*/.exec(stdout + stderr)?.[0];
    assert(code === 1 && reason !== undefined, `${what} was not refused: ${stdout}${stderr}`);
    console.log(`${what}: ${reason}`);
  }
  await host.stop();
  await refused('opening the directory', 'start', '--dir', home);
  rmSync(logOf(host), { recursive: true });
  cpSync(oldLogOf(host), logOf(host), { recursive: true });
  await refused('connecting with a disk from before', 'start', '--dir', home);
  const token = await member.ok([...shoalCommand, 'token', 'create', '--kubeconfig', member.kubeconfig]);
  await refused(
    'joining',
    'join',
    `${member.ip}:7443`,
    '--token',
    token,
    '--name',
    'late',
    '--dir',
    join(host.dir, 'late'),
  );
  await restart(host, shoalCommand);
}
