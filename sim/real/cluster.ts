// A cluster of real peers on a rig's hosts, in the form that scenarios are played on.

import { EventEmitter } from 'node:events';
import { stripVTControlCharacters } from 'node:util';
import { present } from '../../cluster/assert.ts';
import type { ContainerFact } from '../../cluster/ports.ts';
import type { Rig, RigCluster, RigHost } from '../../runtime/rig/types.ts';
import { createClient } from '../../sdk/client.ts';
import type { Kind } from '../../sdk/client.ts';
import { sleep } from '../../sdk/environment.ts';
import { scenarioLimits } from '../scenario/limits.ts';
import type { ClusterSpec } from '../scenario/file/load.ts';
import { membersOf } from '../scenario/file/nodes.ts';
import { blankRecords } from '../scenario/runner/any-cluster.ts';
import type { AnyCluster, ClusterEvents, Hosts } from '../scenario/runner/any-cluster.ts';
import { findPod } from '../scenario/runner/select.ts';
import { createSimPods } from '../world/pods.ts';
import type { SimPods } from '../world/pods.ts';
import { createConnections } from './connections.ts';
import { followEngine } from './engine.ts';
import type { Engine } from './engine.ts';
import { followLeader } from './leader.ts';
import type { Leader } from './leader.ts';
import { createRealLoop } from './loop.ts';
import type { RealLoop } from './loop.ts';
import { startMirror } from './mirror.ts';
import { createNodeFaults } from './node-faults.ts';
import { createPodNetwork } from './pod-network.ts';
import { followSdkOutput } from './sdk-output.ts';
import { isServing } from './serving.ts';
import { createStartProgress } from './start-progress.ts';
import { createRealTransport } from './transport.ts';

export interface RealCluster extends AnyCluster {
  readonly loop: RealLoop;
  leader(): Leader | undefined;
  /** Whether `state` has all kinds of objects. */
  isMirrored(): boolean;
  /** Copies the last output. Resolves to the nodes on which that failed. */
  endOutput(): Promise<string[]>;
  /** Lets go of the hosts, which stay as they are. */
  close(): void;
}

export interface RealClusterOptions {
  readonly spec: ClusterSpec;
  readonly durationMs: number;
  /** The kinds of objects that the scenario names. */
  readonly kinds: readonly Kind[];
  /** Gets sentences for the timeline. */
  onHostEvent(text: string): void;
}

export function attachToCluster(rig: Rig, started: RigCluster, options: RealClusterOptions): RealCluster {
  const { spec, kinds } = options;
  const records = blankRecords(spec);
  const loop = createRealLoop();
  const events = new EventEmitter<ClusterEvents>().setMaxListeners(0);
  const offline = new Map<string, number>();
  const connections = createConnections(rig, started);
  const state = (): ReturnType<AnyCluster['state']> => mirror.state;
  const pods = createSimPods(loop.nowMs, () => true);
  const podNetwork = createPodNetwork({
    hosts: rig.hosts,
    pods,
    loop,
    state,
    sandboxOf: ({ pod = '', node }) => runningIn(pod, node)[0]?.sandbox,
  });
  const progress = createStartProgress(loop.nowMs);

  const engines = new Map(rig.hosts.map((host) => [host.name, engineOn(host)]));
  const engineOf = (node = ''): Engine => present(engines.get(node), `host ${node}`);
  const runningIn = (uid: string, node?: string): ContainerFact[] =>
    (engines.get(node ?? '')?.containers() ?? []).filter((each) => each.pod.uid === uid && each.state === 'running');
  const sdkOutputs = rig.hosts.map((host) => ({
    node: host.name,
    finish: followSdkOutput(host, engineOf(host.name).containers, pods, loop),
  }));

  function engineOn(host: RigHost): Engine {
    return followEngine(host, {
      onChange(container, isFirstSight) {
        pods.withProgram.add(container.id);
        if (isFirstSight) progress.onNewContainer(host.name, container);
        if (container.state === 'running' && pods.isPaused(container.pod.uid)) freeze(container.pod.uid, 'pause');
        if (pods.isDisturbed()) podNetwork.update();
        const pod = findPod(state(), container.pod);
        if (pod?.metadata.uid !== container.pod.uid) return;
        if (container.state !== 'running') events.emit('containerEnded', pod, container);
        events.emit('containers', pod);
      },
      onLine({ pod, name: container }, wallMs, line, isFromExec) {
        const atMs = loop.fromWallMs(wallMs);
        const text = stripVTControlCharacters(line);
        pods.events.emit('line', { pod, container, node: host.name, atMs, text, isFromExec });
      },
    });
  }

  function freeze(uid: string, action: 'pause' | 'unpause'): void {
    for (const [node, engine] of engines)
      for (const { id, pod } of runningIn(uid, node))
        loop.spawnOnTime(`the ${action} of ${pod.name}`, engine.signal(id, action));
  }
  pods.events.on('paused', (uid) => freeze(uid, 'pause')).on('resumed', (uid) => freeze(uid, 'unpause'));

  const faults = createNodeFaults({
    rig,
    loop,
    offline,
    laterNodes: (spec.laterNodes ?? []).map(({ name }) => name),
    dropPodTraffic: podNetwork.dropPodTraffic,
    onChange() {
      for (const { name } of rig.hosts) if (!faults.isResponsive(name)) connections.drop(name);
      events.emit('reachability');
    },
    onPower(host, isOn) {
      engineOf(host.name).onPower(isOn);
      podNetwork.onPower(host, isOn);
      options.onHostEvent(`${host.name} ${isOn ? 'has booted' : 'is off'}`);
    },
    onPeerStart(node) {
      progress.onPeerStart(node);
      options.onHostEvent(`the peer on ${node} has started`);
    },
  });
  const members = (): string[] => membersOf([...records.nodes.values()]).map(({ name }) => name);
  const leader = followLeader(members, connections, faults, loop);
  const leaderName = (): string | undefined => leader()?.name;
  const client = createClient(
    createRealTransport(connections, loop, leaderName, () => mirror),
    'shoal-sim',
  );
  const mirror = startMirror({
    kinds,
    client,
    connections,
    loop,
    leader: leaderName,
    onCommit(changes) {
      progress.onCommit(changes);
      events.emit('commit', changes);
      if (pods.isDisturbed()) podNetwork.update();
    },
  });

  const hosts: Hosts = {
    ...faults,
    runCode: true,
    containers: (node) =>
      (node === undefined ? [...engines.values()] : [engineOf(node)]).flatMap((each) => each.containers()),
    killContainer: (node, id) => loop.spawnOnTime(`a crash on ${node}`, engineOf(node).signal(id, 'kill')),
    async exec({ metadata, spec: { nodeName } }, name, command, timeoutMs) {
      const container = runningIn(metadata.uid, nodeName).find((each) => each.name === name);
      return container === undefined
        ? 'its container had ended'
        : engineOf(nodeName).exec(container, command, timeoutMs);
    },
    shortageAt: () => undefined,
  };

  return {
    ...records,
    spec,
    loop,
    hosts,
    events,
    offline,
    client,
    state,
    leader,
    untainted: new Set(),
    patience: { settleMs: scenarioLimits.realPatienceMs, apiMs: options.durationMs + scenarioLimits.realPatienceMs },
    pods: withUpdates(pods, podNetwork.update),
    programs: {
      isServing: (pod) => isServing(pod, runningIn(pod.metadata.uid, pod.spec.nodeName)),
      busyUntilMs: progress.busyUntilMs,
      waitOf: () => undefined,
      startMs: () => scenarioLimits.realStartMsMax,
    },
    nowMs: loop.nowMs,
    sleep: (ms) => sleep(loop, ms),
    after: loop.after,
    isMirrored: mirror.isComplete,
    async endOutput() {
      const failed = [...engines].map(async ([node, engine]) => ((await engine.finish()) ? [] : [node]));
      const incomplete = new Set((await Promise.all(failed)).flat());
      for (const { node, finish } of sdkOutputs) if (!finish()) incomplete.add(node);
      return [...incomplete];
    },
    close() {
      loop.close();
      mirror.close();
      connections.close();
      for (const engine of engines.values()) engine.close();
      events.removeAllListeners();
      pods.events.removeAllListeners();
    },
  };
}

/** Calls `update` whenever a fault of pods' networks begins or ends. */
function withUpdates(pods: SimPods, update: () => void): SimPods {
  return {
    ...pods,
    disturb(rule) {
      const undo = pods.disturb(rule);
      update();
      return () => {
        undo();
        update();
      };
    },
  };
}
