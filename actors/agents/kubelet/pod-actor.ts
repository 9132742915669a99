// Connects one pod's machines to the kubelet: the runtime, volumes, probes, events and the status reporter.
//
// Inputs are handled one at a time. Each first updates the facts; then the container machines and the pod
// machine re-check their guards, and the status is reported.

import { defaultVolumeAgeMs } from '../../../cluster/state/volumes/default-replication.ts';
import { usesReplicatedClaim } from '../../../cluster/state/volumes/replicated-volumes.ts';
import { probeLimits } from '../../../cluster/limits/probes.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import type { ContainerSpec, RuntimeCall } from '../../../cluster/ports.ts';
import type { ProbeRequest, ProbeResult } from '../../../cluster/ports/probes.ts';
import type { Recorder } from '../../core/recorder.ts';
import { startRoot } from '../../core/root.ts';
import type { PeerServices, RuntimeResult } from '../../core/services.ts';
import { createCleaner } from '../pod/cleanup.ts';
import { createContainerActors } from '../pod/containers.ts';
import { containersOf, currentSandbox, fieldPathOf, initContainersOf, isDeleted } from '../pod/context.ts';
import type { Lookup, PodContext, PodEvent, PodInput, Time, Trouble, Verdict } from '../pod/context.ts';
import type { PodDependencies } from '../pod/dependencies.ts';
import { newContext, recordEvent, recordPod } from '../pod/facts.ts';
import { markFencedRuns } from '../pod/fenced-runs.ts';
import { podMachine } from '../pod/machine.ts';
import { recordResult } from '../pod/results.ts';
import type { PodView } from '../pod/status.ts';
import type { VolumeManager } from '../pod/volumes/volume-manager.ts';
import type { PullDone, Puller } from './puller.ts';
import { accessOf, readPullSecrets } from '../pod/pull-secrets.ts';
import { createReporter } from './reporter.ts';
import { createResizer } from '../pod/resizer.ts';
import { countProbe } from '../pod/probe-counts.ts';
import type { KubeletFencing } from '../fencing/agent.ts';
import { hasFeature } from '../../core/kubelet-settings.ts';
import { hasRestartAllRule } from '../pod/restart-all.ts';
import type { DeviceManager } from './devices.ts';
import { leaseTermsOf } from '../../../cluster/state/nodes/fencing.ts';
import { within } from '../../core/supervisor.ts';
import { isHandingOver } from '../../../cluster/state/projects/handovers.ts';
import type { Sharing } from '../sharing/sharing.ts';
import { createSurvivorKiller } from '../pod/survivors.ts';

export interface PodActor {
  pod(): Pod;
  context(): PodContext;
  view(): PodView;
  /** Nothing of it is left in the runtime. */
  hasEnded(): boolean;
  /** It counts against the node's resources. */
  holdsResources(): boolean;
  send(event: PodEvent): void;
  runtimeUp(): void;
  changed(pod: Pod): void;
  /** Allocates the resources that the pod asks for, unless there is a refusal. */
  decideResize(refusal: Trouble | null): void;
  /** Its object was deleted from the state. */
  removed(): void;
  /** Stops its containers within `graceMs` and fails the pod. */
  evict(verdict: Verdict, graceMs: number): void;
  /** Stops its containers, and restarts none until the hold is lifted. */
  hold(hold: Trouble | undefined): void;
  /** Stops its containers within `graceMs`, until the peer restarts. */
  shutDown(graceMs: number): void;
  /** A ConfigMap or a Secret of its namespace changed. */
  referencesChanged(): void;
  /** A deployed service of its namespace has a ready pod again, which may end a back-off. */
  serviceReturned(): void;
  /** This node's Node object changed, which may let the pod be reported as ready again. */
  nodeChanged(): void;
  gone(type: 'container-gone' | 'sandbox-gone', id: string): void;
  stop(): void;
}

export interface PodActorParts {
  readonly recorder: Recorder;
  readonly puller: Puller;
  readonly volumes: VolumeManager;
  readonly lookup: Lookup;
  readonly devices?: DeviceManager;
  readonly fencing?: KubeletFencing | undefined;
  readonly sharing?: Pick<Sharing, 'holdOf' | 'starting'>;
  /** The object is gone and so is everything here: the actor may be forgotten. */
  readonly over: () => void;
}

/** Runs `work` once the inputs before it have been handled. */
type Handle = (work: () => void) => void;

export function createPodActor(
  services: PeerServices, parts: PodActorParts, input: Omit<PodInput, 'time'>,
): PodActor {
  const { namespace, name, uid } = input.pod.metadata;
  const facts = newContext({ ...input, time: timeOf(services) });
  const fenceCause = (id: string): string | null => parts.fencing?.fenceCause(facts.pod, id) ?? null;
  markFencedRuns(facts, fenceCause);
  facts.hold = parts.sharing?.holdOf(uid);
  const killSurvivors = createSurvivorKiller(facts, (id) => services.host?.ports.pressure?.kill?.(id));
  const deps = dependencies(services, parts, facts, handle, () => stopped);
  const containers = createContainerActors(deps), cleaner = createCleaner(deps), resizer = createResizer(facts, deps);
  const machine = startRoot(podMachine, {
    id: `pod/${namespace}/${name}/${uid}`, clock: deps.clock, input: { deps, containers, cleaner },
  });
  const reporter = createReporter(services, input.pod, { view, over: parts.over });
  const inputs: (() => void)[] = [];
  const restartsAll = hasRestartAllRule(facts);
  const isRestartingAll = (): boolean => restartsAll && machine.snapshot().matches({ active: { sandboxed: 'restartingAll' } });
  let stopped = false;

  function handle(work: () => void): void {
    within(services, () => handleInOrder(work));
  }

  function handleInOrder(work: () => void): void {
    if (stopped || inputs.push(work) > 1) return;
    for (const next of inputs) {
      next();
      markFencedRuns(facts, fenceCause);
      killSurvivors();
      // The pod machine hears of this first, so that no container restarts into a dead sandbox.
      if (currentSandbox(facts)?.fact.running !== true) machine.send({ type: 'sandbox.died' });
      // Likewise, so that no container restarts alone when a rule restarts them all.
      if (restartsAll && !isRestartingAll()) machine.send({ type: 'rules.check' });
      containers.broadcast({ type: 'facts.changed' });
      machine.send({ type: 'facts.changed' });
      resizer.factsChanged();
    }
    inputs.length = 0;
    reporter.touch();
  }

  const unready: PodView['container'] = (container) => ({ ...containers.view(container), ready: false });

  function view(): PodView {
    const snapshot = machine.snapshot();
    const { verdict, initIndex, sandboxError } = snapshot.context;
    const ended = snapshot.status === 'done';
    return {
      facts, verdict, sandboxError, ended, resizeError: resizer.error(),
      container: snapshot.matches({ active: 'shuttingDown' }) ? unready : containers.view,
      stopped: ended || snapshot.matches('stopped'),
      restartingAll: isRestartingAll(), recursesReadOnly: hasFeature(deps.settings, 'RecursiveReadOnlyMounts'),
      awaitsTurn: snapshot.matches({ active: { mounting: 'turn' } }),
      initializing: snapshot.matches({ active: { sandboxed: 'initializing' } }),
      initialized: initIndex >= initContainersOf(facts.pod).length,
    };
  }

  const send = (event: PodEvent): void => handle(() => recordEvent(facts, event, deps.time()));
  const hasEnded = (): boolean => machine.snapshot().status === 'done';
  const { verdict } = input;
  handle(() => machine.send(verdict === null ? { type: 'admitted' } : { type: 'rejected', verdict }));

  return {
    send, view, hasEnded,
    context: () => facts,
    pod: () => facts.pod,
    holdsResources: () => !hasEnded() && !machine.snapshot().matches('stopped'),
    runtimeUp: () => handle(() => {
      cleaner.resume();
      containers.broadcast({ type: 'runtime.up' });
      machine.send({ type: 'runtime.up' });
    }),
    changed: (pod) => handle(() => {
      recordPod(facts, pod, deps.time());
      machine.send({ type: isDeleted(facts) ? 'pod.deleted' : 'pod.updated' });
    }),
    decideResize: (refusal) => handle(() => resizer.decide(refusal)),
    removed() {
      if (hasEnded()) return parts.over();
      handle(() => {
        facts.removed = true;
        machine.send({ type: 'pod.deleted' });
      });
    },
    evict: (why, graceMs) => handle(() => machine.send({ type: 'evicted', verdict: why, graceMs })),
    hold: (hold) => handle(() => { facts.hold = hold; }),
    shutDown: (graceMs) => handle(() => machine.send({ type: 'node.shutdown', graceMs })),
    referencesChanged: () => within(services, () => {
      const isWaiting = containersOf(facts.pod).some((container) => containers.view(container.name).launching);
      if (isWaiting) handle(() => {});
    }),
    serviceReturned: () => handle(() => {}),
    nodeChanged: () => within(services, reporter.nodeChanged),
    gone(type, id) {
      const known = type === 'container-gone' ? facts.containers : facts.sandboxes;
      if (known.some(({ fact }) => fact.id === id)) send({ type, id });
    },
    stop() {
      stopped = true;
      reporter.stop();
      resizer.stop();
      machine.stop();
      containers.stop();
    },
  };
}

const timeOf = (services: PeerServices): Time => ({ nowMs: services.nowMs(), wallMs: services.wallMs() });

function dependencies(
  services: PeerServices, { recorder, puller, volumes, lookup, devices, fencing, sharing }: PodActorParts, facts: PodContext,
  handle: Handle, isStopped: () => boolean,
): PodDependencies {
  const { self, clock } = services;
  const pulls = new WeakMap<RuntimeCall, PullDone>();

  function call(request: RuntimeCall, done: (result: RuntimeResult, queuedMs: number) => void): void {
    const askedMs = services.nowMs();
    const reply = (result: RuntimeResult, beganMs = askedMs): void => handle(() => {
      recordResult(facts, request, result, timeOf(services));
      done(result, Math.max(0, beganMs - askedMs));
    });
    if (request.call === 'pull') {
      pulls.set(request, reply);
      return puller.pull(request.image, reply, facts.pod);
    }
    if (request.call === 'image') {
      return services.runtime({ ...request, ...accessOf(readPullSecrets(services.state(), facts.pod, request.image)) }, reply);
    }
    if (request.call === 'create-container') {
      sharing?.starting(facts.pod.metadata.uid);
      const create = (spec: ContainerSpec): void => {
        if (!isStopped()) volumes.createContainer(facts.pod, currentSandbox(facts)?.fact.ip ?? '', spec, reply);
      };
      return devices === undefined ? create(request.container) : devices.attach(facts.pod, request.container, create, reply);
    }
    if (request.call === 'start-container' && fencing !== undefined && leaseTermsOf(services.state(), facts.pod) !== null) {
      const sandbox = facts.containers.find(({ fact }) => fact.id === request.id)?.fact.sandbox ?? '';
      return fencing.startContainer(facts.pod, { id: request.id, sandbox, done: reply });
    }
    if (request.call === 'create-sandbox') facts.creatingSandbox = true;
    services.runtime(request, reply);
  }

  return {
    facts, lookup, call, settings: self.kubelet ?? {},
    node: { name: self.name, hostIP: self.hostIP, allocatable: self.capacity },
    time: () => timeOf(services),
    cancel(request) {
      if (request.call === 'create-sandbox') return services.withdrawRuntime?.(request);
      const reply = pulls.get(request);
      // A peer that is stopping must not start the next pull in line.
      if (reply !== undefined && !isStopped()) puller.withdraw(reply);
    },
    clock: { ...clock, setTimeout: (fn, ms, pace) => clock.setTimeout(() => handle(fn), ms, pace) },
    probe: (request, done) => probe(services, request, (result) => handle(() => done(result))),
    defaultVolumeAgeMs: () => defaultVolumeAgeMs(services.state(), facts.pod, services.wallMs()),
    usesReplicatedClaim: () => usesReplicatedClaim(services.state(), facts.pod),
    probed: (run) => countProbe(facts.probes ??= [], run),
    event(level, reason, message, container) {
      const field = container === undefined ? undefined : fieldPathOf(facts.pod, container);
      recorder.event(facts.pod, level, reason, message, null, field);
    },
    isHandingOver: () => isHandingOver(services.state(), facts.pod, services.self.isWorker),
    supersedeRuns() { facts.superseded = new Set(facts.containers.filter(({ fact }) => fact.state === 'exited').map(({ fact }) => fact.id)); },
    cancelCreations: () => volumes.cancelCreations(facts.pod.metadata.uid),
    mountVolumes() {
      if (facts.volumes !== 'unknown') return;
      facts.volumes = 'mounting';
      const ready = (): void => handle(() => {
        if (facts.volumes === 'mounting') facts.volumes = 'mounted';
      });
      volumes.setUp(facts.pod, ready, (message, reason) => handle(() => { facts.mountError = { message, ...reason && { reason } }; }));
    },
    unmountVolumes() {
      if (facts.volumes === 'unmounting' || facts.volumes === 'unmounted') return;
      facts.volumes = 'unmounting';
      volumes.tearDown(facts.pod.metadata.uid, () => handle(() => { facts.volumes = 'unmounted'; }));
      // An image volume may still be downloading.
      puller.abandon(facts.pod.metadata.uid);
    },
  };
}

function probe({ host }: PeerServices, request: ProbeRequest, done: (result: ProbeResult) => void): void {
  if (host?.ports.probes === undefined) return done({ outcome: 'unknown', message: "this node can't run probes" });
  const op = host.expect('probes', request.timeoutMs + probeLimits.replySlackMs, (result) =>
    done(result ?? { outcome: 'unknown', message: 'the container runtime did not answer' }));
  host.ports.probes.run(op, request);
}
