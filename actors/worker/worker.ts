// A worker: a peer whose link is one connection to a member, which filters the state for it.
// It has no log, no gossip, no API server and no key of the cluster.

import type { PeerId } from '../../cluster/ids.ts';
import { workerLimits } from '../../cluster/limits/workers.ts';
import type { DiskRecovery, Ports } from '../../cluster/ports.ts';
import type { CertificateResult, UpdateHead } from '../../cluster/protocol/workers.ts';
import { nobody } from '../../cluster/state/concerns.ts';
import { createState } from '../../cluster/state/state.ts';
import { workerNamed } from '../../cluster/state/nodes/workers.ts';
import { isRefusal } from '../../cluster/wire/fields.ts';
import { decodeWorkerMessage } from '../../cluster/wire/workers.ts';
import type { Changed } from '../../cluster/workers/held-set.ts';
import type { StatsPages } from '../agents/stats/pages.ts';
import type { PeerConfig } from '../core/core.ts';
import { givenUpReason, leftReason, promotedReason } from '../peer/departures.ts';
import type { LinkEvent } from '../peer/link.ts';
import { createPeerBase } from '../peer/peer.ts';
import type { ConnectedPeer, Lifecycle, Peer } from '../peer/peer.ts';
import { createAdmission } from './admission.ts';
import { createLink } from './link.ts';
import { createPeerHealth } from './peer-health.ts';
import { workerServices } from './services.ts';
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
  const base = createPeerBase(ports as Ports, config, recovery, createState(), lifecycle);
  const { core, phase, advance, stop } = base;
  const isStale = (): boolean => phase() !== 'running';
  let isDurable = false;
  let promotion: PeerConfig['join'] = null;

  const store = createStore(core, recovery);
  const peers = createPeerHealth(
    core.self,
    () => readiness(),
    (peer) => agents.liveness(peer),
  );
  const link = createLink(core, store, {
    readiness: () => readiness(),
    updated,
    // After the update that comes with it, which says who is really down.
    served: () =>
      core.defer(() => {
        peers.reattached();
        beatNow();
      }),
    cutOff,
    isDown: (member) => peers.liveness(member).status !== 'alive',
    relayed: (from, frame) => streams.frame(from, frame),
    hasStreams: () => streams.isAnyOpen(),
    detached: () => streams.detached(),
    removed: (epoch) =>
      core.defer(() => stop(store.cursor().revision > 0 && epoch > store.cursor().epoch ? givenUpReason : leftReason)),
  });
  core.relay = (to, frame) => {
    link.relay(to, frame);
    return true;
  };
  const admission = createAdmission(core, {
    admitted(members, door) {
      store.admitted(members);
      attach(door);
    },
    // The token may have expired since it admitted this worker.
    refused: (reason) => core.defer(() => (store.isLoaded() ? attach() : base.stopRefused(reason))),
  });
  const { peer, agents, runtime, readiness, retire, isLeaving }: ConnectedPeer = base.connect({
    services: workerServices(core, { link, store, liveness: peers.liveness }),
    start,
    event: dispatch,
    beatNow,
    retire: core.defer,
    stop: admission.stop,
    describe: () => describeLog(store),
    status: () => workerStatus(core, store, phase(), link.member(), peers.liveness),
  });
  const streams = createStreams(core, agents, runtime);

  function beatNow(): void {
    link.readinessChanged();
    core.defer(() => agents.floatingIps.heartbeat(core.self));
  }

  function start(): void {
    if (config.join !== null) {
      lifecycle({ type: 'joining', address: config.join.address });
      admission.start();
    } else if (store.isLoaded()) attach();
    else stop('this worker is not part of a cluster; use `shoal join`');
  }

  function attach(door?: PeerId): void {
    advance('member');
    link.start(door);
  }

  function updated(head: UpdateHead, changed: readonly Changed[]): void {
    peers.update(head);
    agents.applied(
      head.tokens.length === 0 ? changed : [...changed, { changes: [], concerns: { ...nobody, tokenKeys: true } }],
    );
    if (isStale()) {
      advance('caught-up');
      agents.caughtUp();
      reportDurable();
    } else if (head.complete.shared) agents.addressesLost('unknown');
    if (head.losses.length > 0) agents.addressesLost(head.losses);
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
    if (address === undefined || isLeaving()) return;
    promotion = { address, token, alternates };
    retire(promotedReason);
  }

  function dispatch(event: LinkEvent): void {
    switch (event.type) {
      case 'disk-failed':
        return stop(event.message);
      case 'persisted':
      case 'snapshot-saved':
      case 'disk-probed':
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

  const hasStopped = (): boolean => phase() === 'stopped';

  return {
    ...peer,
    page: (path, done) =>
      hasStopped() ? done(503, 'the worker has stopped') : base.asEvent(() => streams.page(path, done)),
    promotion: () => promotion,
    requestCertificate(text, done) {
      if (hasStopped() || text.length > workerLimits.certificateRequestLengthMax) {
        return done({ ok: false, message: hasStopped() ? 'the worker has stopped' : 'the request is too long' });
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
