// The cluster that a storm hits: three hosts with a healthy pod each, and a tally of the damage.

import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { assert } from '../../../cluster/assert.ts';
import { removePods } from '../../../runtime/admin/machine/remove-pods.ts';
import { removePodVolumes } from '../../../runtime/storage/volumes.ts';
import { connectClient } from '../../e2e/client.ts';
import { until } from '../../e2e/cluster.ts';
import { patienceMs, peerOn } from '../../e2e/host-cluster.ts';
import { startHosts } from '../../e2e/hosts.ts';
import { deployment } from '../../e2e/workloads.ts';
import { busybox, makeBusybox } from '../../docker.ts';
import { endWithUs, forget } from '../../ending.ts';
import { createCgroups } from './cgroups.ts';

export const deployments = '/apis/apps/v1/namespaces/default/deployments';

/** `smallestHeapMb` replaces the heap of the last host. `memberMb` is the size of the cgroups if `cgroupMb` is 0. */
export async function startStage({ shoal, heapMb, cgroupMb, smallestHeapMb, memberMb, docker = false }) {
  const hosts = await startHosts({ lans: [0, 0, 0], docker });
  const peers = hosts.all.map(peerOn);
  const names = peers.map(({ name }) => name);
  const cgroups = cgroupMb || memberMb ? createCgroups(names, cgroupMb || memberMb) : null;
  const image = docker ? busybox : 'shoal.dev/host:1';
  let term = 0;
  let elections = 0;
  let healthy = [];
  /** Of processes that were killed on purpose. */
  const earlierPeaks = new Map();

  function start(peer, ...args) {
    const heap = (peer === peers.at(-1) && smallestHeapMb) || heapMb;
    const env = heap > 0 ? ['env', `NODE_OPTIONS=--max-old-space-size=${heap}`] : [];
    const runtime = docker ? [] : ['--runtime', 'process'];
    return peer.start([...(cgroups?.enter(peer.name) ?? []), ...env, shoal, ...args, ...runtime]);
  }

  const apiOf = (peer) => connectClient(peer.kubeconfig);
  const statuses = () => Promise.all(peers.map((peer) => apiOf(peer).json('GET', '/shoal/v1/status')));

  async function settle() {
    const all = await until(
      'a cluster that survives a failure',
      async () => {
        const found = await statuses();
        return found.every(({ survives }) => survives === 1) && found;
      },
      patienceMs,
    );
    const leader = all.findIndex(({ role }) => role === 'leader');
    term = all[leader].term;
    stage.leader = apiOf(peers[leader]);
    stage.follower = apiOf(peers[(leader + 1) % peers.length]);
  }

  async function countElections() {
    const answers = await Promise.allSettled(peers.map((peer) => apiOf(peer).json('GET', '/shoal/v1/status')));
    elections += Math.max(term, ...answers.map(({ value }) => value?.term ?? 0)) - term;
  }

  const stage = {
    peers,
    leader: null,
    follower: null,
    /** A Deployment whose pods sleep. */
    sleepers: (name, replicas, spec = {}) =>
      deployment(name, replicas, { containers: [{ name: 'sleep', image, command: ['sleep', '3600'] }], ...spec }),
    running: (app, count) =>
      until(
        `${count} running pods of ${app}`,
        async () => {
          const pods = (await stage.follower.pods(`app=${app}`)).filter(isRunning);
          return pods.length === count && pods;
        },
        patienceMs,
      ),
    /** The election that follows is not counted. */
    async restartAll() {
      await countElections();
      await Promise.all(peers.map((peer) => peer.stop('SIGKILL')));
      await Promise.all(peers.map((peer) => start(peer, 'start')));
      await settle();
    },
    /** Kills a follower with a healthy pod, waits for the pod's replacement, and starts the peer again. */
    async loseNode() {
      const hostsOf = (pods) => pods.filter(isRunning).map(({ spec }) => spec.nodeName);
      const used = hostsOf(await stage.leader.pods('app=healthy'));
      const victim = peers.find((peer) => apiOf(peer).server !== stage.leader.server && used.includes(peer.name));
      assert(peakMbOf(victim) > 0, `${victim.name} has died by itself`);
      earlierPeaks.set(victim, peakMbOf(victim));
      const killedAtMs = Date.now();
      await victim.stop('SIGKILL');
      const isReplaced = async () =>
        hostsOf(await stage.leader.pods('app=healthy')).filter((name) => name !== victim.name).length === 3;
      await until('replacement pods', isReplaced, patienceMs);
      const replacedAtMs = Date.now();
      await start(victim, 'start');
      await countElections();
      await settle();
      healthy = (await stage.running('healthy', 3)).map(runOf);
      return { replacedMs: replacedAtMs - killedAtMs, returnedMs: Date.now() - replacedAtMs };
    },
    async drill() {
      const [first] = peers;
      const [key, repository] = ['key', 'repository'].map((name) => join(hosts.router.dir, name));
      const backup = (...args) => first.ok([shoal, 'backup', ...args, '--kubeconfig', first.kubeconfig]);
      await first.ok([shoal, 'backup', 'keygen', key]);
      await backup('schedule', '--repository', repository, '--key-file', key, '--at', '@yearly', '--now');
      await backup('drill');
    },
    async damage() {
      await countElections();
      const peakMb = peers.map((peer) => peakMbOf(peer) && Math.max(peakMbOf(peer), earlierPeaks.get(peer) ?? 0));
      const lists = await Promise.allSettled(peers.map((peer) => apiOf(peer).pods('app=healthy')));
      const left = lists.find(({ value }) => value !== undefined)?.value.filter(isRunning) ?? [];
      const podsLost = healthy.filter((run) => !left.map(runOf).includes(run)).length;
      return { deaths: peakMb.filter((megabytes) => megabytes === 0).length, elections, podsLost, peakMb };
    },
    async close() {
      forget(ending);
      await Promise.all(peers.map((peer) => peer.stop('SIGKILL')));
      for (const dir of peers.map((peer) => join(peer.dir, 'shoal'))) {
        await (docker ? removePodVolumes({ dir, log: console.log }) : removePods(dir, () => {}));
      }
      await hosts.close();
      await cgroups?.remove();
    },
  };

  const ending = { close: stage.close, kill() {} };
  endWithUs(ending);
  try {
    await plugIn(hosts.router);
    const [first, ...others] = peers;
    await Promise.all([start(first, 'start'), ...(docker ? peers.map((peer) => makeBusybox(peer.docker)) : [])]);
    const token = await first.ok([shoal, 'token', 'create', '--kubeconfig', first.kubeconfig]);
    await Promise.all(others.map((peer) => start(peer, 'join', `${first.ip}:7443`, '--token', token)));
    await settle();
    await stage.leader.json('POST', deployments, stage.sleepers('healthy', 3));
    healthy = (await stage.running('healthy', 3)).map(runOf);
    await settle();
    return stage;
  } catch (error) {
    await stage.close();
    throw error;
  }
}

/** Connects this process's network namespace to the hosts' LAN. */
async function plugIn(router) {
  const link = `client${(links += 1)}`;
  await router.ok(`ip link add client master lan0 up type veth peer name ${link} netns ${process.pid}`.split(' '));
  // The link of an earlier case lingers until the kernel has removed that router.
  const commands = [
    `address add 10.88.0.100/32 dev ${link}`,
    `link set ${link} up`,
    `route replace 10.88.0.0/24 dev ${link}`,
  ];
  execFileSync('ip', ['-batch', '-'], { input: `${commands.join('\n')}\n` });
}

let links = 0;

const isRunning = ({ metadata, status }) => metadata.deletionTimestamp === undefined && status?.phase === 'Running';
const runOf = ({ metadata, status }) => `${metadata.uid}/${status.containerStatuses?.[0]?.restartCount}`;

/** 0 if the peer is dead. */
function peakMbOf(peer) {
  try {
    const pid = readFileSync(join(peer.dir, 'shoal', 'pid'), 'utf8').trim();
    return Math.round(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))[1] / 1024);
  } catch {
    return 0;
  }
}
