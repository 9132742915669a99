// Runs a peer's agents, each under a supervisor, and passes each event to all of them. An agent that has failed starts
// again as it does after a restart of the peer.

import type { PeerId } from '../../cluster/ids.ts';
import { supervisionLimits } from '../../cluster/limits/supervision.ts';
import type { Finding } from '../../cluster/objects/records/nodes/node-checks.ts';
import type { HostEvent } from '../../cluster/ports/host.ts';
import type { AddressLoss } from '../../cluster/protocol/workers.ts';
import { concernsOf, nobody } from '../../cluster/state/concerns.ts';
import type { Applied, Change } from '../../cluster/state/types.ts';
import type { PeerServices } from '../core/services.ts';
import { supervise } from '../core/supervisor.ts';
import type { Supervised } from '../core/supervisor.ts';
import type { Agent, AgentDefinition, Siblings } from './agent.ts';
import type { FailureReport } from './failure-report.ts';
import { refusal } from './fencing/holder.ts';
import type { FloatingIpAgent } from './floating-ip/agent.ts';
import { kubeletFront } from './kubelet/front.ts';
import type { KubeletFront } from './kubelet/front.ts';
import { agentList } from './list.ts';
import type { AgentName, AgentNamed } from './list.ts';
import type { PathAgent } from './paths/agent.ts';
import type { ServiceAgent } from './service/agent.ts';
import { shutDownPods } from './shutdown.ts';
import type { ShutdownGrace } from './shutdown.ts';

export interface Agents {
  /** The rest of the peer queries it for readiness, logs, exec and usage. */
  readonly kubelet: KubeletFront;
  readonly paths: Pick<PathAgent, 'report' | 'families'>;
  readonly floatingIps: Pick<FloatingIpAgent, 'heartbeat' | 'isStopping' | 'handOver' | 'announceAgain'> & {
    /** The agent keeps failing, so other nodes should take its addresses. */
    isFailing(): boolean;
  };
  readonly failed: FailureReport['failed'];
  readonly whenDropped: ServiceAgent['whenDropped'];
  start(): void;
  /** Starts the agents, or tells them that the state they started on is now current. */
  caughtUp(): void;
  applied(applied: readonly Pick<Applied, 'changes' | 'concerns'>[]): void;
  /** A snapshot replaced the state; `changes` lead from the old state to the new one. */
  replaced(changes: readonly Change[]): void;
  liveness(peer: PeerId): void;
  addressesLost(losses: readonly AddressLoss[] | 'unknown'): void;
  event(event: HostEvent): void;
  /** Call after anything that may have changed whether this node can run pods. */
  reviewReadiness(): void;
  findings(): readonly Finding[];
  /** Tells the cluster that this node is about to stop and will be back. */
  announceStop(done: () => void): void;
  /** Stops the pods. It announces no restart, so that replicas are replaced without delay. */
  shutDown(grace: ShutdownGrace, done: () => void): void;
  stop(): void;
}

/** `readinessChanged` lets the peer tell the leader without waiting for the next heartbeat. */
export function createAgents(services: PeerServices, readinessChanged: () => void): Agents {
  const byName = new Map<AgentName, Supervised<Agent>>();
  const named = <Name extends AgentName>(name: Name): Supervised<AgentNamed<Name>> =>
    byName.get(name) as Supervised<AgentNamed<Name>>;
  /** Those that have something to do on this node. */
  const active: Supervised<Agent>[] = [];
  const siblings: Siblings = {
    beatNow: readinessChanged,
    unreachable: () => named('paths').call((paths) => paths.unreachable()) ?? [],
    reachabilityChanged: () => tell((agent) => agent.reachability?.()),
    // A node without the volumes port has no meter.
    claimUses: () => named('claim-meter').call((meter) => meter.claimUses?.()) ?? [],
    offeredBytes: () => named('deleted-volumes').call((agent) => agent.offeredBytes?.()) ?? 0,
    makeRoom: (bytes, done) =>
      named('deleted-volumes').ask<void>((agent, next) => agent.makeRoom(bytes, next), done, undefined),
    startFenced: (pod, start) =>
      named('fencing').ask(
        (fencing, done) => fencing.startContainer(pod, { ...start, done }),
        start.done,
        refusal('the fencing agent is restarting'),
      ),
  };
  /** The port sends it only when it changes, so a new kubelet would never hear of it. */
  let deviceInventory: HostEvent | null = null;
  let started = false;
  let isLeaving = false;
  let isHandingOver = false;
  let floatingIpsFailUntilMs = -Infinity;
  let wasReady: boolean | null = null;

  for (const [name, definition] of Object.entries(agentList)) add(name as AgentName, definition);
  const kubelet = kubeletFront(named('kubelet'));

  function add(name: AgentName, { create, isUrgent = false }: AgentDefinition): void {
    let isAbsent = false;
    const agent = supervise<Agent>(
      services,
      { name: `agents/${name}` },
      {
        isUrgent,
        create(own) {
          const made = create(own, siblings);
          isAbsent = made === null;
          return made ?? {};
        },
        restarted: (made) => resume(name, made),
        failed(count) {
          if (name !== 'floating-ip' || count < supervisionLimits.giveUpCount) return;
          floatingIpsFailUntilMs = services.nowMs() + supervisionLimits.restartMsMax;
          services.clock.setTimeout(readinessChanged, 0);
        },
      },
    );
    byName.set(name, agent);
    if (!isAbsent) active.push(agent);
  }

  function resume(name: AgentName, agent: Agent): void {
    if (deviceInventory !== null) deliver(agent, deviceInventory);
    // A peer that is leaving takes nothing up again, but its pods need their leases until they have stopped.
    if (!started || (isLeaving && name !== 'fencing')) return;
    agent.start?.();
    if (name === 'restart-notice' && wasReady === true) named(name).call((notice) => notice.ready());
    if (name === 'paths') siblings.reachabilityChanged();
  }

  function tell(work: (agent: Agent) => void): void {
    for (const agent of active) agent.call(work);
  }

  function reviewReadiness(): void {
    const { ready } = kubelet.ready();
    if (!started || ready === wasReady) return;
    wasReady = ready;
    if (ready) named('restart-notice').call((notice) => notice.ready());
    readinessChanged();
  }

  function start(): void {
    if (started) return;
    started = true;
    tell((agent) => agent.start?.());
    reviewReadiness();
  }

  /** One step of leaving. An agent that fails doesn't hold it up. */
  function step<Name extends AgentName>(
    name: Name,
    work: (agent: AgentNamed<Name>, done: () => void) => void,
    done: () => void,
  ): void {
    isLeaving = true;
    named(name).ask<void>(work, done, undefined);
  }

  return {
    kubelet,
    paths: {
      report: () => named('paths').call((paths) => paths.report()) ?? null,
      families: () => named('paths').call((paths) => paths.families()) ?? [],
    },
    floatingIps: {
      heartbeat: (peer) => named('floating-ip').call((agent) => agent.heartbeat(peer)),
      announceAgain: () => named('floating-ip').call((agent) => agent.announceAgain()),
      isStopping: () =>
        (isHandingOver ||= isLeaving && named('floating-ip').call((agent) => agent.isStopping()) === true),
      isFailing: () => services.nowMs() < floatingIpsFailUntilMs,
      handOver: (done) => step('floating-ip', (agent, next) => agent.handOver(next), done),
    },
    failed: (failure, object) => named('failure-report').call((report) => report.failed(failure, object)),
    whenDropped: (question, done) => named('services').call((agent) => agent.whenDropped(question, done)),
    reviewReadiness,
    start,
    findings: () => active.flatMap((agent) => agent.call((it) => it.finding?.()) ?? []),
    announceStop(done) {
      const announce = (): void => step('restart-notice', (notice, next) => notice.announce(next), done);
      step('fencing', (fencing, next) => fencing.prepareRestart(next), announce);
    },
    shutDown(grace, done) {
      isLeaving = true;
      const pods = kubelet.beginShutdown();
      reviewReadiness();
      shutDownPods(services, pods, grace, done);
    },
    caughtUp() {
      if (!started) return start();
      tell((agent) => agent.caughtUp?.());
      reviewReadiness();
    },
    applied(applied) {
      for (const { concerns, changes } of applied) {
        if (concerns !== nobody) tell((agent) => agent.changes?.(concerns, changes));
      }
    },
    replaced(changes) {
      const concerns = concernsOf(changes);
      tell((agent) => (agent.reset === undefined ? agent.changes?.(concerns, changes) : agent.reset()));
    },
    addressesLost: (losses) => tell((agent) => agent.addressesLost?.(losses)),
    liveness: (peer) => tell((agent) => agent.liveness?.(peer)),
    event(event) {
      if (event.port === 'devices') deviceInventory = event;
      tell((agent) => deliver(agent, event));
    },
    stop() {
      for (const agent of byName.values()) agent.stop();
    },
  };
}

function deliver(agent: Agent, { port, event }: HostEvent): void {
  const handle = agent.on?.[port] as ((event: HostEvent['event']) => void) | undefined;
  handle?.(event);
}
