// The composition root of a worker: a member's agents, on the objects that another peer filters for them.
// It has no log, no gossip, no API server and no key of the cluster.

import type { PeerId } from '../../cluster/ids.ts';
import { workerLimits } from '../../cluster/limits/workers.ts';
import type { DiskRecovery, PeerEvent, Ports } from '../../cluster/ports.ts';
import type { CertificateResult, Readiness, UpdateHead } from '../../cluster/protocol/workers.ts';
import { nobody } from '../../cluster/state/concerns.ts';
import { createState } from '../../cluster/state/state.ts';
import { workerNamed } from '../../cluster/state/workers.ts';
import { isRefusal } from '../../cluster/wire/fields.ts';
import { decodeWorkerMessage } from '../../cluster/wire/workers.ts';
import type { Changed } from '../../cluster/workers/held-set.ts';
import { createAgents } from '../agents/agents.ts';
import { stoppingReason } from '../agents/floating-ip/election.ts';
import { createHostCalls } from '../agents/host.ts';
import { createRuntimeCalls } from '../agents/runtime.ts';
import type { StatsPages } from '../agents/stats/pages.ts';
import { createCore } from '../core/core.ts';
import type { PeerConfig } from '../core/core.ts';
import { incarnationAfter } from '../core/restart.ts';
import { incarnationFact } from '../core/runs.ts';
import { createHealth } from '../peer/health/health.ts';
import { givenUpReason, leftReason, promotedReason, refusedPrefix, toldReason } from '../peer/departures.ts';
import type { Lifecycle, Peer } from '../member/member.ts';
import { phases } from '../peer/phases.ts';
import { startRoot } from '../core/root.ts';
import { createAdmission } from './admission.ts';
import { createLink } from './link.ts';
import { createPeerHealth } from './peer-health.ts';
import { createWorkerServices } from './services.ts';
import { describeLog, workerStatus } from './status.ts';
import { createStore } from './store.ts';
import { createStreams } from './streams.ts';

export { promotedReason };

export interface Worker extends Peer {
  /** The kubelet's metrics and statistics. */
  readonly page: StatsPages;
  /** Passes the request to `PeerConfig.issueWorkerCertificate` on the serving member. */
  requestCertificate(request: string, done: (result: CertificateResult) => void): void;
  /** How to join as a member, once the worker has stopped with `promotedReason`. */
  promotion(): PeerConfig['join'];
}

export type WorkerPorts = Omit<Ports, 'clients' | 'outbound'>;

export function createWorker(
  ports: WorkerPorts,
  config: PeerConfig,
  recovery: DiskRecovery,
  lifecycle: (event: Lifecycle) => void,
): Worker {
  // Only requests from clients use the missing ports, and a worker gets none.
  const { core, timers, deferrals } = createCore(
    ports as Ports,
    config,
    createState(),
    incarnationAfter(recovery, ports.clock.wallMs()),
  );
  const phase = startRoot(phases, { id: 'peer', clock: timers.actorClock });
  const phaseNow = (): string => String(phase.snapshot().value);
  let stopped = false,
    isLeaving = false,
    isDurable = false,
    promotion: PeerConfig['join'] = null;

  const store = createStore(core, recovery);
  const peers = createPeerHealth(core.self, readiness, (peer) => agents.liveness(peer));
  const link = createLink(core, store, {
    readiness,
    updated,
    cutOff,
    isDown: (member) => peers.liveness(member).status !== 'alive',
    relayed: (from, frame) => streams.frame(from, frame),
    detached: () => streams.detached(),
    removed: (epoch) =>
      core.defer(() => stop(store.cursor().revision > 0 && epoch > store.cursor().epoch ? givenUpReason : leftReason)),
  });
  core.relay = (to, frame) => {
    link.relay(to, frame);
    return true;
  };
  const admission = createAdmission(core, {
    admitted(members) {
      store.admitted(members);
      attach();
    },
    // The token may have expired since it admitted this worker.
    refused: (reason) => core.defer(() => (store.isLoaded() ? attach() : stop(refusedPrefix + reason))),
  });
  const runtime = createRuntimeCalls(core),
    host = createHostCalls(core);
  const isStale = (): boolean => phaseNow() !== 'running';
  const services = createWorkerServices(core, timers.actorClock, {
    link,
    store,
    runtime,
    host,
    isStale,
    liveness: peers.liveness,
  });
  const agents = createAgents(services, beatNow);
  const streams = createStreams(core, agents.kubelet, runtime);
  const health = createHealth(core, {
    replication: { gossip: { liveness: peers.liveness, beatNow } },
    agents,
    runtime,
  });

  function readiness(): Readiness {
    const reason = config.hostProblem?.() ?? null;
    return {
      ...(reason === null ? health.readiness() : { ready: false, reason }),
      ...(agents.floatingIps.isStopping() && { reason: stoppingReason }),
    };
  }

  function beatNow(): void {
    link.readinessChanged();
    core.defer(() => agents.floatingIps.heartbeat(core.self));
  }

  function advance(type: 'member' | 'caught-up'): void {
    phase.send({ type });
    lifecycle({ type });
  }

  function begin(): void {
    phase.send({ type: 'durable' });
    health.start();
    if (config.join !== null) {
      lifecycle({ type: 'joining', address: config.join.address });
      admission.start();
    } else if (store.isLoaded()) attach();
    else stop('this worker is not part of a cluster; use `shoal join`');
  }

  function attach(): void {
    advance('member');
    link.start();
  }

  function updated(head: UpdateHead, changed: readonly Changed[], isFirst: boolean): void {
    peers.update(head);
    agents.applied(
      head.tokens.length === 0 ? changed : [...changed, { changes: [], concerns: { ...nobody, tokenKeys: true } }],
    );
    if (isFirst) {
      peers.reattached();
      beatNow();
    }
    if (isStale()) {
      advance('caught-up');
      agents.caughtUp();
      reportDurable();
    }
    agents.reviewReadiness();
    const granted = workerNamed(core.state, config.name)?.promotion;
    if (granted !== undefined && promotion === null) promote(`${granted.id}.${granted.secret}`);
  }

  function reportDurable(): void {
    if (isDurable || isStale() || !store.isStored()) return;
    isDurable = true;
    lifecycle({ type: 'durable' });
  }

  function cutOff(): void {
    peers.cutOff(store.members().map(({ id }) => id));
    if (!isStale() || !store.isLoaded()) return;
    lifecycle({ type: 'isolated' });
    agents.start();
  }

  function promote(token: string): void {
    const isServing = ({ id }: { readonly id: PeerId }): number => Number(id === link.member());
    const [address, ...alternates] = store
      .members()
      .toSorted((a, b) => isServing(b) - isServing(a))
      .flatMap(({ addresses }) => addresses);
    if (address === undefined || isLeaving) return;
    promotion = { address, token, alternates };
    leave((done) => agents.announceStop(done), promotedReason);
  }

  function leave(prepare: (done: () => void) => void, reason: string): void {
    if (stopped) return;
    isLeaving = true;
    agents.floatingIps.handOver(() => prepare(() => core.defer(() => stop(reason))));
  }

  function stop(reason: string): void {
    if (stopped) return;
    stopped = true;
    deferrals.clear();
    phase.send({ type: 'stop' });
    admission.stop();
    agents.stop();
    lifecycle({ type: 'stopped', reason });
  }

  function dispatch(event: PeerEvent): void {
    switch (event.type) {
      case 'timer':
        return timers.fire(event.key);
      case 'fact-saved':
        return event.name === incarnationFact ? core.runs.saved() : undefined;
      case 'disk-failed':
        return stop(event.message);
      case 'persisted':
      case 'snapshot-saved':
      case 'disk-probed':
        health.disk.event(event);
        store.event(event);
        return reportDurable();
      case 'worker-message':
        return link.frame(event.from, event.frame);
      case 'join-message':
        return doorFrame(event.from, event.frame);
      case 'dialled':
        link.dialled(event.address, event.peer, event.error);
        return admission.dialled(event.address, event.peer, event.error);
      case 'disconnected':
        link.disconnected(event.peer);
        return admission.disconnected(event.peer);
      case 'log-chunk':
      case 'log-end':
      case 'flow-output':
      case 'flow-taken':
      case 'flow-end':
        return streams.event(event);
      case 'runtime-done':
      case 'runtime-failed':
        runtime.completed(event);
        return agents.reviewReadiness();
      case 'container-changed':
      case 'container-gone':
      case 'sandbox-changed':
      case 'sandbox-gone':
      case 'runtime-health':
        agents.kubelet.fact(event);
        return agents.reviewReadiness();
      case 'host':
        if (event.op === undefined) agents.event(event);
        else host.completed(event.op, event.event);
        return agents.reviewReadiness();
      default:
        return core.trace('wire', 'misplaced', { event: event.type });
    }
  }

  function doorFrame(from: PeerId, frame: Uint8Array): void {
    const message = decodeWorkerMessage(frame);
    if (isRefusal(message)) core.trace('wire', 'refused', { from, why: message.refused });
    else if (message.type === 'handshake' || message.type === 'admitted') admission.message(from, message);
    else if (message.type === 'attached' || message.type === 'declined' || message.type === 'removed')
      link.doorMessage(from, message);
  }

  /** Calls from outside are events like any other. */
  function asEvent(work: () => void): void {
    if (stopped) return;
    work();
    deferrals.drain();
  }

  return {
    id: core.self,
    start: () => core.runs.keep(core.incarnation, begin),
    deliver: (event) => asEvent(() => dispatch(event)),
    state: () => core.state,
    log: () => describeLog(store),
    status: () => workerStatus(core, store, phaseNow(), link.member(), peers.liveness),
    phase: phaseNow,
    retire: () => asEvent(() => leave((done) => agents.announceStop(done), toldReason)),
    shutDown: (grace) => asEvent(() => leave((done) => agents.shutDown(grace, done), toldReason)),
    stop: (reason = toldReason) => stop(reason),
    page: (path, done) => (stopped ? done(503, 'the worker has stopped') : asEvent(() => streams.page(path, done))),
    promotion: () => promotion,
    requestCertificate(text, done) {
      if (stopped || text.length > workerLimits.certificateRequestLengthMax) {
        return done({ ok: false, message: stopped ? 'the worker has stopped' : 'the request is too long' });
      }
      link.ask({ what: 'certificate', text }, false, (answer) =>
        done(
          typeof answer !== 'string' && ('text' in answer || 'message' in answer)
            ? answer
            : { ok: false, message: 'no member answered' },
        ),
      );
    },
  };
}
