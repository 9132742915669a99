// A simulated cluster with a scenario's nodes. It runs the real peers without the oracles, which assume the default
// policy and timings and would cost much of the run time.

import { EventEmitter } from 'node:events';
import type { InspectionEvent } from 'xstate';
import { assert, present } from '../../../../cluster/assert.ts';
import { quorum } from '../../../../cluster/log/voters.ts';
import type { SchedulingPolicy } from '../../../../cluster/objects/records/applications/scheduling-policy.ts';
import { createState } from '../../../../cluster/state/state.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { changesSince } from '../../../../cluster/state/watch.ts';
import { createClient } from '../../../../sdk/client.ts';
import { sleep } from '../../../../sdk/environment.ts';
import { observer } from '../../../world/check/no-checks.ts';
import type { Observed } from '../../../world/check/checker.ts';
import { loadPolicy } from '../../../world/policy/load.ts';
import { worldEpochMs } from '../../../world/ports/clock.ts';
import { quietPlan } from '../../../world/quiet-plan.ts';
import { scenarioLimits } from '../../limits.ts';
import { hasJavaScript } from '../../file/load.ts';
import type { ClusterSpec } from '../../file/load.ts';
import type { Machine, NodeSetup } from '../../../world/machine.ts';
import { createWorld } from '../../../world/world.ts';
import type { World } from '../../../world/world.ts';
import type { DiskObserver } from '../../../programs/kernel/disk-events.ts';
import type { PollingLoops } from '../../../programs/kernel/polling.ts';
import type { KernelWatcher } from '../../../programs/kernel/surroundings.ts';
import type { Kernel } from '../../../programs/kernel/kernel.ts';
import { blankRecords } from '../any-cluster.ts';
import type { AnyCluster, ClusterEvents } from '../any-cluster.ts';
import { simulatedHosts } from './simulated-hosts.ts';
import { loadKernel } from './kernel.ts';
import type { KernelSetup } from './kernel.ts';
import { createLoop } from '../loop.ts';
import type { Loop, PaceFunction } from '../loop.ts';
import { createPrograms } from '../modelled-containers.ts';
import type { Programs } from '../modelled-containers.ts';
import { createTransport } from './transport.ts';
import { isWorker, membersOf, reservedLabels } from '../../file/nodes.ts';
import { createSimCsi } from '../../../world/ports/csi.ts';
import { controlPlane, machinesOf, placingAsGiven } from '../platform.ts';
import { provideStorage } from './storage-driver.ts';
import { createWaits } from './waits.ts';
import { answerWebhook } from './webhook-server.ts';
import { BadInput } from '../../../world/artefact.ts';
import { findPod } from '../select.ts';
import { dockersFirstRestartMs, nodeAddressOf } from '../../file/template-layout.ts';
import {
  fixedAddressAnnotation,
  networkOwnerAnnotation,
} from '../../../../cluster/objects/records/projects/test-template.ts';

export interface InspectedSpec extends ClusterSpec {
  /** This run is the one that tries Node's bindings. */
  readonly isSelfTest?: boolean;
  /** The changes to files that no fault may lose. */
  readonly keeps?: DiskObserver['keeps'];
  readonly pollingLoops?: PollingLoops;
  readonly debuggingOf?: KernelWatcher['debuggingOf'];
  /** Receives XState's inspection events. `node` is null for a user's controller. It must not throw. */
  readonly inspect?: ((node: string | null, event: InspectionEvent, nowMs: number) => void) | undefined;
}

export interface Cluster extends AnyCluster {
  readonly spec: InspectedSpec;
  readonly world: World;
  readonly loop: Loop;
  readonly programs: Programs;
  machine(node: string): Machine;
  /** The members that can answer clients. */
  responsive(): Machine[];
  leader(): Machine | undefined;
}

/** What a cluster needs in order to serve real clients. */
export interface LiveSetup {
  readonly pace: PaceFunction;
  /** The wall time at which the simulation begins. */
  readonly epochMs: number;
  readonly config: NodeSetup['config'];
  readonly host: NodeSetup['host'];
  readonly outbound: NodeSetup['outbound'];
}

/** Starts the peers, and advances simulated time until `script` is done. */
export async function withCluster<T>(
  spec: InspectedSpec,
  script: (cluster: Cluster) => Promise<T>,
  live?: LiveSetup,
): Promise<T> {
  if (live !== undefined && (spec.standIns || spec.platform === 'kubernetes'))
    throw new BadInput(
      'a cluster that serves real programs plays Shoal, without stand-ins; remove "platform" and "standIns"',
    );
  if (live !== undefined && spec.images.some(({ image, executable }) => image ?? executable))
    throw new BadInput('a cluster that serves real programs runs no images; remove "image" and "executable"');
  if (live !== undefined && spec.testTemplate !== undefined)
    throw new BadInput('a cluster that serves real programs runs no images; remove "testTemplate"');
  if (live !== undefined && spec.dateMs !== undefined)
    throw new BadInput('a cluster that serves real programs has the real date; remove "date"');
  if (live !== undefined && spec.workload !== undefined)
    throw new BadInput('a cluster that serves real programs plays no workload; remove "workload"');
  const runsJavaScript = spec.runsPrograms && hasJavaScript(spec);
  if (runsJavaScript && !spec.isSelfTest) await (await import('./node-check.ts')).requireWorkingBindings();
  const kernelSetup = spec.runsPrograms ? await loadKernel(spec.linux, spec.dateMs) : undefined;
  const scheduler = await loadPolicy(spec.scheduler, spec.baseDir);
  let kernel: Kernel | undefined;
  try {
    const cluster = createCluster(spec, scheduler.policy, live, kernelSetup);
    ({ kernel } = cluster);
    for (const { number } of cluster.world.machines) cluster.world.start(number);
    if (spec.standIns) {
      provideStorage(cluster);
      cluster.programs.setWaits(createWaits(cluster));
    }
    return await cluster.loop.drive(script(cluster), live?.pace);
  } finally {
    scheduler.close();
    await kernel?.close();
  }
}

function createCluster(
  spec: InspectedSpec,
  policy: SchedulingPolicy,
  live: LiveSetup | undefined,
  kernelSetup: KernelSetup | undefined,
): Cluster {
  const events = new EventEmitter<ClusterEvents>().setMaxListeners(0);
  const offline = new Map<string, number>();
  let newest = createState();
  let { revision } = newest;
  const state = (): State => newest;
  const nowMs = (): number => world.heap.nowMs();

  const programs = createPrograms(spec.images, {
    state,
    nowMs,
    ...(kernelSetup && { runs: (container) => cluster.kernel?.runs(container) === true }),
    runsImages: spec.linux !== undefined,
    after: (ms, work) => world.heap.at(nowMs() + ms, work),
    changed: (pod) => events.emit('containers', pod),
    isPaused: (uid) => world.pods.isPaused(uid),
    ended: (pod, container) => events.emit('containerEnded', pod, container),
  });
  const epochMs = live?.epochMs ?? spec.dateMs ?? worldEpochMs;
  const host: NodeSetup['host'] = {
    ...programs.host,
    ...live?.host,
    wallMs: () => Math.floor(epochMs + nowMs()),
    ...(spec.testTemplate && {
      fixedAddressOf: (pod) => findPod(state(), pod)?.metadata.annotations?.[fixedAddressAnnotation],
      isNetworkGuest: (pod) => findPod(state(), pod)?.metadata.annotations?.[networkOwnerAnnotation] !== undefined,
    }),
  };
  const { laterNodes = [], hasPressure = false } = spec;
  const untainted = new Set(laterNodes.filter(({ taints }) => taints.length > 0).map(({ name }) => name));
  const everyNode = machinesOf(spec);
  const schedulingPolicy = placingAsGiven(policy, spec, () => cluster);
  const webhooks: NodeSetup['outbound'] = (port, deliver) => ({
    ...port,
    call: (id, request) => deliver({ type: 'outbound-done', id, result: answerWebhook(cluster, request) }),
  });
  const kubelet = spec.standIns && { kubelet: { appArmor: true } };
  const docker = spec.testTemplate && { kubelet: { firstCrashDelayMs: dockersFirstRestartMs } };
  const workers = everyNode.filter(isWorker);
  const nodes = [...membersOf(everyNode), ...workers].map((node, index) => {
    const { name, capacity } = node,
      reserved = reservedLabels(node);
    const labels = Object.fromEntries(Object.entries(node.labels).filter(([key]) => !(key in reserved)));
    const hostProblem = (): string | null => (untainted.has(name) ? 'it waits for its taints' : null);
    return {
      name,
      voter: node === controlPlane || spec.voters.includes(name),
      config: { capacity, labels, schedulingPolicy, hostProblem, ...kubelet, ...docker, ...live?.config },
      host: { ...host, ...(kernelSetup && { runner: kernelSetup.runnerOn(name, () => cluster) }) },
      founding: live === undefined ? kernelSetup?.keys : undefined,
      hasPressure,
      ...(spec.testTemplate && { hostIP: nodeAddressOf(index) }),
      outbound: live?.outbound ?? (spec.standIns ? webhooks : undefined),
    };
  });
  const clocks = nodes.map(() => ({ driftPpm: 0, wallSkewMs: epochMs - worldEpochMs }));
  const world: World = createWorld(
    {
      ...quietPlan({ seed: spec.seed, peers: nodes.length }),
      clocks,
      ...(workers.length > 0 && { workers: workers.length }),
    },
    {
      nodes: nodes.sort((a, b) => Number(b.voter) - Number(a.voter)),
      createChecker: () => observer(follow),
      inspect: spec.inspect,
      ...(spec.standIns && { csi: createSimCsi() }),
    },
  );
  const loop = createLoop(world, epochMs);
  const byName = new Map(world.machines.map((machine) => [machine.name, machine]));
  for (const { name } of laterNodes)
    Object.assign(present(byName.get(name), name), { holds: 1, blank: true, rejoins: true });

  function follow(peer: Observed): void {
    if (peer.state().revision <= revision) return;
    newest = peer.state();
    const changes = changesSince(newest, revision);
    assert(changes !== 'expired', 'the first peer to apply an entry has its changes');
    revision = newest.revision;
    events.emit('commit', changes);
  }

  const responsive = (): Machine[] =>
    world.machines.filter(
      (machine) => machine.life?.paused === false && !machine.blank && !machine.isWorker && !offline.has(machine.name),
    );

  function leader(): Machine | undefined {
    const candidates = responsive();
    const { passes } = world.network;
    return candidates.find(({ life, id: own }) => {
      const log = life?.peer.log();
      return (
        log?.role === 'leader' &&
        log.ready &&
        candidates.filter(({ id }) => log.voters.includes(id) && passes(own, id) && passes(id, own)).length >=
          quorum(log.voters.length)
      );
    });
  }

  const cluster: Cluster = {
    ...blankRecords(spec),
    hosts: simulatedHosts(() => cluster, kernelSetup !== undefined),
    pods: world.pods,
    patience: { settleMs: scenarioLimits.setupMsMax, apiMs: scenarioLimits.durationMsMax },
    spec,
    world,
    loop,
    programs,
    events,
    offline,
    untainted,
    state,
    nowMs,
    responsive,
    leader,
    client: createClient(createTransport(world, loop, leader), 'shoal-sim'),
    sleep: (ms) => sleep(loop, ms),
    after: (ms, work) => void world.heap.at(nowMs() + ms, work),
    machine: (node) => present(byName.get(node), `node ${node}`),
  };
  cluster.kernel = kernelSetup?.create(cluster, epochMs);
  return cluster;
}
