// The kubelet: runs the pods that are bound to this peer's node, each in an actor of its own, and keeps the
// machine free of what no pod owns.
//
// `start` may be called only once the state is caught up with a leader: from then on what the state does not
// have is removed from the machine, and on a stale state that would kill what is wanted. A peer that is cut
// off later keeps its pods running and restarts their containers: nothing here waits for a write.
// What always holds: one actor per pod uid; no pod is run before the runtime has told what it has already.

import { objectKey } from '../../../cluster/ids.ts';
import { unreachable } from '../../../cluster/assert.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import type { StreamsRequest } from '../../../cluster/protocol/request.ts';
import { parseTime } from '../../../cluster/objects/values/time.ts';
import type { ConfigMap, Pod, ResourceList, Secret, Service } from '../../../cluster/objects/types.ts';
import type { FlowTarget } from '../../../cluster/flow.ts';
import type { ContainerFact, ContainersEvent } from '../../../cluster/ports.ts';
import { get, list, podsOnNode } from '../../../cluster/state/query.ts';
import type { Concerns } from '../../../cluster/state/concerns.ts';
import type { Change } from '../../../cluster/state/types.ts';
import { isEnded } from '../../../cluster/objects/kinds/pod-state.ts';
import type { Lookup, PodContext, Verdict } from '../pod/context.ts';
import { logContainer } from '../pod/status.ts';
import { flowTarget } from '../pod/target.ts';
import type { Recorder } from '../../core/recorder.ts';
import { startRoot } from '../../core/root.ts';
import type { PeerServices, RuntimeResult } from '../../core/services.ts';
import { rejection, sumRequests } from './admit.ts';
import { createKubeletMachine } from './machine.ts';
import { mayResume } from './resume.ts';
import { createSweeper, graceLeftMs } from './orphans.ts';
import { farewell } from './reporter.ts';
import { createSupervisedPods, inventoryOf } from './supervised-pods.ts';
import type { Inventory } from './supervised-pods.ts';
import { createPodActor } from './pod-actor.ts';
import type { PodActor } from './pod-actor.ts';
import { confinementOf, pushedImage } from '../../../cluster/state/images/images.ts';
import { createImageReporter } from './node-images.ts';
import { createPuller } from './puller.ts';
import { createRegistration } from './registration.ts';
import { createServiceOutages } from './service-outages.ts';
import { createUsageMeter } from './usage.ts';
import type { UsageMeter } from './usage.ts';
import { createVolumeManager } from '../pod/volumes/volume-manager.ts';
import { allowsHostAccess, featureRejection, runtimeOf, runtimeRejection } from '../pod/runtime-fit.ts';
import { pressureRejection } from '../pressure/conditions.ts';
import { createEvictionManager } from '../pressure/eviction-manager.ts';
import { reviewResizes } from './resizes.ts';
import { appArmorRejection } from '../pod/profiles.ts';
import { runtimeClassKey } from '../../../cluster/objects/kinds/runtime-class.ts';
import type { RuntimeClass } from '../../../cluster/objects/kinds/runtime-class.ts';
import { createStatsPages } from '../stats/pages.ts';
import type { StatsPages } from '../stats/pages.ts';
import { newDistribution, observe } from '../../../cluster/metrics.ts';
import type { Distribution } from '../../../cluster/metrics.ts';
import type { ClaimUse } from '../agent.ts';
import type { KubeletFencing } from '../fencing/agent.ts';
import { createDeviceManager } from './devices.ts';
import type { DeviceManager } from './devices.ts';
import { awaitsGpuMemory, gpuRejection } from './gpus.ts';
import { shuttingDownMessage } from '../../../cluster/objects/conditions.ts';
import { createUsageSampler } from '../stats/history.ts';
import { createIngressReport } from '../stats/ingress-report.ts';
import type { IngressReport } from '../stats/ingress-report.ts';
import { createSharing } from '../sharing/sharing.ts';

export interface Kubelet {
  /** Registers the Node and begins to run pods. On a stale state it only resumes pods, until `caughtUp`. */
  start(): void;
  caughtUp(): void;
  /** What was applied, in order; after a snapshot, what leads from the old state to it. */
  changes(concerns: Concerns): void;
  fact(event: ContainersEvent): void;
  readonly on: { csi(): void; devices: DeviceManager['event']; usageHistory: IngressReport['event'] };
  /** Whether pods can run here, for this peer's beat. `runtimeError` is set if the container runtime is the obstacle. */
  ready(): { readonly ready: boolean; readonly reason: string; readonly runtimeError?: string };
  /** What is not asked for by the pods that hold a share of this node. */
  free(): { readonly cpuMilli: number; readonly memoryBytes: number };
  /** The id of the container whose log is meant, or null. */
  container(podUid: string, name: string, previous: boolean): string | null;
  /** What an exec, attach or port-forward leads to; null: it does not run here. */
  target(streams: StreamsRequest, port: number): FlowTarget | null;
  /** What this machine and its pods use. */
  readonly usage: Pick<UsageMeter, 'measure'>;
  readonly page: StatsPages;
  figures(): KubeletFigures;
  /** Makes the node NotReady and starts no more pods. Returns those that it has. */
  beginShutdown(): readonly PodActor[];
  /** Ends the actors. The containers go on. */
  stop(): void;
}

/** Pods whose sandbox runs, and containers by their state. */
export interface KubeletFigures {
  readonly pods: number;
  /** From a pod's arrival on this node until it was reported as Running. */
  readonly startSeconds?: Distribution;
  readonly claims?: readonly ClaimUse[];
  readonly containers: Readonly<Record<ContainerFact['state'], number>>;
}

export const notListedReason = 'the container runtime has not listed its containers yet';

export function createKubelet(
  services: PeerServices, recorder: Recorder, fencing?: KubeletFencing,
  claimUses: () => readonly ClaimUse[] = () => [],
): Kubelet {
  const supervised = createSupervisedPods(services, { create: createActor, failed: actorFailed });
  const pods = supervised.actors, nodeName = services.self.name;
  /** Pods that fit once those are gone whose objects were deleted by force: their programs still stop. */
  const waiting = new Map<string, Pod>();
  /** The pods that had a running container and no actor in the last list. */
  let unowned: readonly string[] = [];
  const livePods = (): string[] => [...holders().map(({ metadata }) => metadata.uid), ...unowned];
  const devices = createDeviceManager(services, livePods, () => registration.changed(false));
  const registration = createRegistration(services, () => evictions.conditions(), devices.inventory, devices.gpus);
  const reportImages = createImageReporter(services, registration);
  const sweeper = createSweeper(services, (uid) => graceLeftMs(supervised.givenUp(uid)));
  const puller = createPuller(services, recorder);
  const volumes = createVolumeManager(services, recorder, puller.pull, supervised.servicesOf);
  const conditionsChanged = (): void => registration.changed(false);
  const ingressReport = createIngressReport(services);
  const evictions = createEvictionManager(services, { pods, volumes, recorder, conditionsChanged, ingressReport });
  const outages = createServiceOutages(services);
  const lookup = { ...stateLookup(services), endedOutages: outages.endedIn };
  const mayRun = (uid: string): boolean =>
    podsOnNode(services.state(), nodeName).some((pod) => pod.metadata.uid === uid && !isEnded(pod));
  const sharing = createSharing(services, { pods, recorder, mayRun, isConfined: (name) => lookup.isConfined?.(name) === true });
  const contexts = (): PodContext[] => [...pods.values()].map((actor) => actor.context());
  const usage = createUsageMeter(services, contexts, evictions.memory);
  const page = createStatsPages(services, { volumes, recorder, pods: contexts, rates: usage.measure, claimUses });
  const sampler = createUsageSampler(services, { pods: contexts, claimUses, afterReading: ingressReport.publish });
  const startSeconds = newDistribution([0.5, 1, 2, 3, 4, 5, 6, 8, 10, 20, 30, 45, 60, 120, 300, 600, 1800, 3600]);
  const machine = startRoot(createKubeletMachine(ask), { id: 'kubelet', clock: services.clock });
  let up = true, health = '', adopted = false, stopped = false;
  const isStale = (): boolean => services.isStale?.() === true;
  /** Adoption was on a stale state. Other pods, and all cleanup, wait for the first list after it has caught up. */
  let postponed = false;
  let shuttingDown = false;

  // ── what the runtime has ─────────────────────────────────────────────────────────────────────────────

  function ask(): void {
    const askedMs = services.nowMs();
    services.runtime({ call: 'list' }, (result) => answered(askedMs, result));
  }

  function answered(askedMs: number, result: RuntimeResult): void {
    if (stopped) return;
    if (!result.ok || result.list === undefined) {
      if (!result.ok) noteHealth(false, result.failure.message);
      machine.send({ type: 'list-failed' });
      return;
    }
    const { sandboxes, containers } = result.list;
    noteHealth(true, '');
    if (adopted) {
      for (const [uid, actor] of pods) {
        const mine = inventoryOf(uid, result.list);
        actor.send({ type: 'listed', askedMs, ...mine });
      }
    }
    if (!adopted || (postponed && !isStale())) {
      adopted = true;
      postponed = isStale();
      const found = [...podsOnNode(services.state(), nodeName)].sort(byAge)
        .filter(({ metadata: { uid } }) => !supervised.has(uid) && !waiting.has(uid))
        .filter((pod) => !postponed || mayResume(pod, sandboxes, containers));
      for (const pod of found) run(pod, inventoryOf(pod.metadata.uid, result.list));
      services.trace('kubelet', 'adopted', { pods: found.length, containers: containers.length });
    }
    unowned = containers.filter(({ pod, state }) => state === 'running' && !pods.has(pod.uid)).map(({ pod }) => pod.uid);
    admitWaiting();
    if (!postponed) {
      sweeper.sweep(sandboxes, containers, isOwned);
      reportImages();
      const listed = new Set([...sandboxes, ...containers].map(({ pod }) => pod.uid));
      volumes.sweep((uid) => listed.has(uid) || isOwned(uid));
      for (const pod of supervised.allGivenUp()) {
        const op = listed.has(pod.metadata.uid) ? null : farewell(pod);
        // A write that fails is repeated after the next list.
        if (op !== null) services.submit([op], null, () => {});
      }
    }
    machine.send({ type: 'listed' });
  }

  /** The actor's word counts while it lives; a pod of the state without an actor yet is owned as well. */
  function isOwned(uid: string): boolean {
    const actor = pods.get(uid);
    if (actor !== undefined) return !actor.hasEnded();
    if (supervised.givenUp(uid) !== undefined) return false;
    return podsOnNode(services.state(), nodeName).some(({ metadata }) => metadata.uid === uid);
  }

  function noteHealth(isUp: boolean, message: string): void {
    if (isUp === up && message === health) return;
    services.trace('kubelet', 'runtime', { up: isUp, message });
    const cameBack = isUp && !up;
    up = isUp;
    health = message;
    if (cameBack) for (const actor of [...pods.values()]) actor.runtimeUp();
  }

  // ── pods ─────────────────────────────────────────────────────────────────────────────────────────────

  function run(pod: Pod, found: Inventory): void {
    if (!shuttingDown) supervised.start(pod, found);
  }

  function createActor(own: PeerServices, pod: Pod, found: Inventory): PodActor | null {
    if (shuttingDown) return null;
    const { uid } = pod.metadata;
    const others = (counts?: (context: PodContext) => boolean): Pod[] =>
      holders(counts).filter(({ metadata }) => metadata.uid !== uid);
    // One that was taken before, or is over or leaving, is not judged again.
    const isNew = pod.status?.startTime === undefined && found.containers.length === 0 && !isEnded(pod)
      && pod.metadata.deletionTimestamp === undefined;
    const verdict = isNew ? judge(pod, others()) : null;
    const awaitsRoom = verdict !== null && judge(pod, others(({ removed }) => !removed)) === null;
    if (awaitsRoom || (isNew && awaitsGpuMemory(pod, others()))) {
      waiting.set(uid, pod);
      return null;
    }
    if (verdict !== null) recorder.event(pod, 'Warning', verdict.reason, verdict.message);
    const rejected = verdict === null ? null
      : { reason: verdict.reason, message: `Pod was rejected: ${verdict.message}` };
    const parts = { recorder, puller, volumes, lookup, devices, fencing, sharing, over: () => drop(uid) };
    return createPodActor(own, parts, { pod, ...found, verdict: rejected });
  }

  function actorFailed(uid: string): void {
    volumes.forget(uid);
    puller.abandon(uid);
  }

  function judge(pod: Pod, others: readonly Pod[]): Verdict | null {
    const { capacity, nodeInfo, id } = services.self;
    if (services.isWitness?.(id) === true) return { reason: 'NodeIsWitness', message: 'This node is a witness, and runs no pods.' };
    const namespace = get(services.state(), objectKey(resources.namespaces, '', pod.metadata.namespace ?? ''));
    // A pod that the scheduler has placed waits for a plugin that is restarting, and isn't failed.
    const pluggedIn = Object.entries(devices.inventory()).filter(([, { total }]) => total > 0).map(([name, { total }]) => [name, String(total)]);
    const allocatable = { ...registration.node()?.status?.allocatable, ...Object.fromEntries(pluggedIn) as ResourceList };
    return runtimeRejection(runtimeOf(nodeInfo), pod, namespace?.metadata.labels)
      ?? featureRejection(services.self.kubelet?.features, pod)
      ?? gpuRejection(pod, devices.gpus(), namespace?.metadata.labels)
      ?? appArmorRejection(pod, services.self.kubelet?.appArmor === true)
      ?? pressureRejection(pod, evictions.active())
      ?? rejection(pod, others, { ...capacity, allocatable, labels: registration.labels() });
  }

  function drop(uid: string): void {
    supervised.drop(uid);
    admitWaiting();
  }

  function admitWaiting(): void {
    for (const pod of [...waiting.values()].sort(byAge)) runAnew(pod);
    resize();
  }

  function resize(): void {
    if (!postponed) reviewResizes([...pods.values()], services.self.capacity);
  }

  function runAnew(pod: Pod): void {
    waiting.delete(pod.metadata.uid);
    run(pod, { sandboxes: [], containers: [] });
  }

  /** The pods that hold a share of this node, in the order in which they came. */
  function holders(counts: (context: PodContext) => boolean = () => true): Pod[] {
    return [...pods.values()].filter((actor) => actor.holdsResources() && counts(actor.context()))
      .map((actor) => actor.pod()).concat(supervised.failed());
  }

  function podChanged(change: Change): void {
    const pod = change.object as Pod, previous = change.previous as Pod | null;
    const { uid } = pod.metadata;
    // Deleted and made again under the same name within one snapshot.
    if (previous !== null && previous.metadata.uid !== uid) supervised.changed(previous, true);
    if (pod.spec.nodeName !== nodeName) return;
    const actor = pods.get(uid);
    if (actor !== undefined && previous?.status?.phase === 'Pending' && pod.status?.phase === 'Running') {
      observe(startSeconds, Math.max(0, services.wallMs() - actor.context().startedWallMs) / 1000);
    }
    if (change.type === 'DELETED') {
      waiting.delete(uid);
      supervised.changed(pod, true);
    } else if (supervised.has(uid)) supervised.changed(pod, false);
    else if (!postponed) runAnew(pod);
  }

  function referenceChanged(namespace: string): void {
    for (const actor of [...pods.values()]) {
      if (actor.pod().metadata.namespace === namespace) actor.referencesChanged();
    }
  }

  function changed(concerns: Concerns): void {
    const { pods: ofPods, nodes, references } = concerns;
    volumes.changes(concerns);
    const isGone = nodes.get(nodeName);
    if (isGone !== undefined) registration.changed(isGone);
    const returnedIn = outages.changed(concerns.services);
    if (!adopted) return;
    for (const change of ofPods.get(nodeName) ?? []) podChanged(change);
    if (ofPods.has(nodeName)) resize();
    if (isGone === false) for (const actor of pods.values()) actor.nodeChanged();
    for (const namespace of references) referenceChanged(namespace);
    for (const actor of returnedIn.size === 0 ? [] : [...pods.values()]) {
      if (returnedIn.has(actor.pod().metadata.namespace ?? '')) actor.serviceReturned();
    }
  }

  function fact(event: ContainersEvent): void {
    if (stopped) return;
    switch (event.type) {
      case 'container-changed': {
        return pods.get(event.container.pod.uid)?.send({ type: 'container', container: event.container });
      }
      case 'sandbox-changed': {
        return pods.get(event.sandbox.pod.uid)?.send({ type: 'sandbox', sandbox: event.sandbox });
      }
      case 'container-gone': case 'sandbox-gone': {
        for (const actor of [...pods.values()]) actor.gone(event.type, event.id);
        return;
      }
      case 'runtime-health': {
        noteHealth(event.up, event.message);
        if (event.up) machine.send({ type: 'runtime-up' });
        return;
      }
      case 'runtime-done': case 'runtime-failed': case 'log-chunk': case 'log-end':
      case 'flow-output': case 'flow-taken': case 'flow-end': return;
      default: return unreachable(event);
    }
  }

  return {
    start() {
      outages.start();
      sampler.start();
      evictions.start(registration.node());
      sharing.start();
      if (!isStale()) registration.start();
      machine.send({ type: 'start' });
    },
    caughtUp() {
      registration.start();
      machine.send({ type: 'runtime-up' });
    },
    changes: changed,
    on: { csi: volumes.driversChanged, devices: devices.event, usageHistory: ingressReport.event },
    fact,
    beginShutdown() {
      shuttingDown = true;
      return [...pods.values()];
    },
    ready() {
      if (shuttingDown) return { ready: false, reason: shuttingDownMessage };
      if (!up) return { ready: false, reason: `the container runtime is down: ${health}`, runtimeError: health };
      if (isStale() || postponed) return { ready: false, reason: 'the peer has not caught up with the cluster yet' };
      if (!adopted) return { ready: false, reason: notListedReason };
      return { ready: true, reason: '' };
    },
    free() {
      const used = sumRequests(holders()), { capacity } = services.self;
      return {
        cpuMilli: Math.max(0, capacity.cpuMilli - used.cpuMilli),
        memoryBytes: Math.max(0, capacity.memoryBytes - used.memoryBytes),
      };
    },
    container(podUid, name, previous) {
      const actor = pods.get(podUid);
      return actor === undefined ? null : logContainer(actor.context(), name, previous);
    },
    target(streams, port) {
      const actor = pods.get(streams.podUid);
      return actor === undefined ? null : flowTarget(actor.context(), streams, port);
    },
    usage, page, figures: () => ({ ...figuresOf([...pods.values()]), startSeconds, claims: claimUses() }),
    stop() {
      stopped = true;
      machine.stop();
      usage.stop();
      sampler.stop();
      evictions.stop();
      sharing.stop();
      volumes.stop();
      registration.stop();
      recorder.stop();
      supervised.stop();
      waiting.clear();
    },
  };
}

function figuresOf(actors: readonly PodActor[]): KubeletFigures {
  const containers = { created: 0, exited: 0, running: 0 };
  let pods = 0;
  for (const actor of actors) {
    const context = actor.context();
    if (context.sandboxes.some(({ fact }) => fact.running)) pods += 1;
    for (const { fact, gone } of context.containers) if (!gone) containers[fact.state] += 1;
  }
  return { pods, containers };
}

/** Older pods are admitted first; a tie is broken by name. */
function byAge(a: Pod, b: Pod): number {
  const born = (pod: Pod): number => parseTime(pod.metadata.creationTimestamp) ?? 0;
  if (born(a) !== born(b)) return born(a) - born(b);
  const name = ({ metadata }: Pod): string => `${metadata.namespace ?? ''}/${metadata.name}`;
  return name(a) < name(b) ? -1 : 1;
}

function stateLookup(services: PeerServices): Lookup {
  return {
    configMap: (namespace, name) =>
      get<ConfigMap>(services.state(), objectKey(resources.configMaps, namespace, name)),
    isConfined(name) {
      const namespace = get(services.state(), objectKey(resources.namespaces, '', name));
      if (namespace === null || confinementOf(services.state(), name) !== undefined) return true;
      return !allowsHostAccess(namespace.metadata.labels);
    },
    pushedDigest: (image) => pushedImage(services.state(), image)?.digest,
    secret: (namespace, name) => get<Secret>(services.state(), objectKey(resources.secrets, namespace, name)),
    runtimeClass: (name) => get<RuntimeClass>(services.state(), runtimeClassKey(name)),
    services: (namespace) => list<Service>(services.state(), resources.services, namespace),
  };
}
