// Simulates node failures and recoveries. An unresponsive node becomes NotReady after the detection time, provided that
// there is a quorum. If the node has lost power or network, its replicas are down at once. If only its Shoal peer has
// stopped, they serve until the node is NotReady.

import { tally } from '../../../../actors/leader/scheduler/tally.ts';
import { createFlapTracker } from '../../../../actors/member/replication/flaps.ts';
import { peerId } from '../../../../cluster/ids.ts';
import { limits } from '../../../../cluster/limits.ts';
import { failoverLimits } from '../../../../cluster/limits/failover.ts';
import { membersOf } from '../../../scenario/file/nodes.ts';
import type { Drain, Outage } from '../../model/types.ts';
import type { LabCluster } from '../cluster.ts';
import type { Clock } from './clock.ts';
import type { Evictions } from './evictions.ts';
import type { Pods } from './pods.ts';
import { Quorum } from './quorum.ts';
import type { Host, TimelineOptions } from './types.ts';

/** How long a node must be unresponsive before gossip suspects it. */
const suspicionMs = limits.probeIntervalMs + limits.probeTimeoutMs;

const cordon = { key: 'node.kubernetes.io/unschedulable', effect: 'NoSchedule' } as const;

export class Nodes {
  readonly quorum: Quorum;
  /** The start time of each outage, which also serves as the outage's id. */
  readonly causes = new Set<number>();
  quorumLosses = 0;
  /** How many nodes have an outage. */
  down = 0;
  readonly #cluster: LabCluster;
  readonly #clock: Clock;
  readonly #pods: Pods;
  readonly #evictions: Evictions;
  readonly #options: TimelineOptions;
  /** The drains in progress, which may overlap. */
  readonly #drains = new Map<Host, number>();
  /** Until when the policy keeps new pods off a node. */
  readonly #avoided = new Map<string, number>();
  readonly #flaps = createFlapTracker();

  constructor(cluster: LabCluster, clock: Clock, pods: Pods, evictions: Evictions, options: TimelineOptions) {
    this.#cluster = cluster;
    this.#clock = clock;
    this.#pods = pods;
    this.#evictions = evictions;
    this.#options = options;
    // Kubernetes doesn't replace a lost member of its control plane.
    this.quorum = new Quorum(options.voters ?? [], cluster.isKubernetes ? [] : membersOf(cluster.nodes));
  }

  /** From a node's failure until it is NotReady, if there is a quorum. */
  get notReadyAfterMs(): number {
    const { detectionMs, timings } = this.#options;
    return Math.max(detectionMs, timings.nodeGraceSeconds * 1000);
  }

  fail(outage: Outage): void {
    const pods = this.#pods;
    const host = pods.host(outage.node);
    const isKill = (outage.action ?? 'kill') === 'kill';
    host.cause = outage.sinceMs ?? outage.fromMs;
    pods.latestCause = host.cause;
    this.causes.add(host.cause);
    host.wasKilled = isKill || (host.outages > 0 && host.wasKilled);
    host.outages += 1;
    if (cutsOff(outage)) host.cuts += 1;
    for (const slot of host.slots) {
      if (isKill) pods.cutPower(slot, host);
      else pods.refresh(slot, host);
    }
    if (host.outages > 1) return;
    this.down += 1;
    host.epoch += 1;
    host.silentSinceMs = this.#clock.nowMs;
    const hadQuorum = this.quorum.holds;
    this.quorum.setUp(outage.node, false);
    if (hadQuorum && !this.quorum.holds) this.quorumLosses += 1;
    for (const [slot, { binding }] of pods.moves) {
      if (binding.node === outage.node || !this.quorum.holds) pods.cancelMove(slot);
    }
    this.#detectLater(host);
  }

  repair(outage: Outage): void {
    const pods = this.#pods;
    const host = pods.host(outage.node);
    host.outages -= 1;
    if (cutsOff(outage)) host.cuts -= 1;
    for (const slot of host.slots) pods.refresh(slot, host);
    if (host.outages > 0) return;
    this.down -= 1;
    this.#options.history?.note(outage.node, host.silentSinceMs, this.#clock.nowMs);
    host.epoch += 1;
    this.#suspect(host);
    this.#flaps.liveness(peerId(outage.node), 'alive', this.#clock.nowMs);
    for (const slot of host.slots) if (!slot.started && slot.starting === null) pods.start(slot, host);
    this.#rejoinQuorum(host);
    if (host.readySinceMs !== null) return;
    this.#setReady(host, true);
    this.#evictions.nodeReturned(host);
    if (!host.wasKilled && this.quorum.holds) this.#takeBack(host);
    host.replaced.clear();
  }

  planDrain({ node, fromMs, untilMs }: Drain): void {
    const { nowMs } = this.#clock;
    if (untilMs <= nowMs) return;
    const host = this.#pods.host(node);
    this.#clock.at(Math.max(nowMs, fromMs), () => this.#countDrain(host, 1));
    this.#clock.at(untilMs, () => this.#countDrain(host, -1));
  }

  /** Cordons the node for at least this long. */
  avoid(node: string, forMs: number): void {
    const earlierMs = this.#avoided.get(node);
    this.#avoided.set(node, Math.max(earlierMs ?? 0, this.#clock.nowMs + forMs));
    if (earlierMs !== undefined) return;
    this.#countDrain(this.#pods.host(node), 1);
    this.#endAvoiding(node);
  }

  isAvoided(node: string): boolean {
    return this.#avoided.has(node);
  }

  /** Keeps one timer for each node, however often the policy extends the time. */
  #endAvoiding(node: string): void {
    const untilMs = this.#avoided.get(node) ?? 0;
    if (untilMs > this.#clock.nowMs) return this.#clock.at(untilMs, () => this.#endAvoiding(node));
    this.#avoided.delete(node);
    this.#countDrain(this.#pods.host(node), -1);
  }

  #countDrain(host: Host, by: number): void {
    tally(this.#drains, host, by);
    this.#showScheduler(host);
  }

  #rejoinQuorum({ node }: Host): void {
    const hadQuorum = this.quorum.holds;
    this.quorum.setUp(node.name, true);
    this.#clock.after(this.#options.detectionMs, () => this.quorum.review());
    if (hadQuorum || !this.quorum.holds) return;
    for (const other of this.#pods.hosts.values()) if (other.outages > 0) this.#detectLater(other);
  }

  #detectLater(host: Host): void {
    const { epoch } = host;
    this.#clock.after(this.#options.detectionMs, () => this.quorum.review());
    this.#clock.after(this.notReadyAfterMs, () => {
      if (host.epoch !== epoch || host.readySinceMs === null || !this.quorum.holds) return;
      this.#setReady(host, false);
      this.#options.history?.note(host.node.name, host.silentSinceMs, null);
      this.#suspect(host);
      for (const slot of host.slots) this.#pods.refresh(slot, host);
      this.#evictions.nodeFailed(host, !host.wasKilled && this.#flaps.isFlapping(peerId(host.node.name)));
    });
  }

  #setReady(host: Host, ready: boolean): void {
    host.readySinceMs = ready ? this.#clock.nowMs : null;
    this.#showScheduler(host);
  }

  #showScheduler(host: Host): void {
    const node = this.#drains.has(host) ? { ...host.node, taints: [...host.node.taints, cordon] } : host.node;
    this.#cluster.setReady(node, host.readySinceMs !== null);
    this.#pods.changed.add(host.node.name);
  }

  /** Records in the flap tracker the earlier time at which gossip would have begun to suspect the unresponsive node. */
  #suspect({ node, silentSinceMs }: Host): void {
    const atMs = silentSinceMs + suspicionMs;
    if (atMs <= this.#clock.nowMs) this.#flaps.liveness(peerId(node.name), 'suspect', atMs);
  }

  /**
   * When a node recovers, puts the pods that kept running on it back into service, unless their replacements became
   * ready first.
   */
  #takeBack(host: Host): void {
    const { nowMs } = this.#clock;
    for (const [slot, sinceMs] of host.replaced) {
      const isStillLost = slot.lostAtMs !== null && slot.lostAtMs <= sinceMs;
      if (!isStillLost || nowMs - sinceMs >= failoverLimits.replacedKeptMs) continue;
      this.#pods.displace(slot, 'taken-back', host.cause);
      const binding = this.#cluster.place(slot.template, nowMs, host.node.name);
      if (binding.node !== null) this.#pods.bind(slot, binding, binding.node === host.node.name);
    }
  }
}

const cutsOff = ({ action = 'kill' }: Outage): boolean => action === 'kill' || action === 'isolate';
