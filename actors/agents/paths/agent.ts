// Probes the paths to other nodes' pods, tells the other agents which nodes to avoid, and reports what is broken.
// It also publishes the node's place in the network. It works without a quorum.

import { sameContent } from '../../../cluster/canonical.ts';
import { pathLimits } from '../../../cluster/limits/paths.ts';
import { single } from '../../../cluster/metrics.ts';
import type { Family } from '../../../cluster/metrics.ts';
import { resources, updateOp } from '../../../cluster/objects/objects.ts';
import { reportOf } from '../../../cluster/objects/network/path-report.ts';
import type { BrokenPath, PathReport } from '../../../cluster/objects/network/path-report.ts';
import type { Node } from '../../../cluster/objects/types.ts';
import type { PeerServices } from '../../core/services.ts';
import { createSingleWriter } from '../../core/single-writer.ts';
import type { Agent, Reachability } from '../agent.ts';
import { ownNode } from '../own-node.ts';
import { withPathConditions } from './conditions.ts';
import { withPlace } from './place.ts';
import { createRerouter } from './rerouter.ts';
import { standingOf } from './standing.ts';
import type { Standing } from './standing.ts';
import { probersIn } from './targets.ts';
import type { Prober } from './targets.ts';
import { createPathTracker } from './tracker.ts';
import { createTunnelTrial } from './tunnel-trial.ts';
import { nodesToSkip } from './verdict.ts';

export interface PathAgent extends Agent, Reachability {
  /** This node's current view, which it may be unable to write to its Node. Null if it doesn't probe. */
  report(): PathReport | null;
  families(): readonly Family[];
}

const healthy: Standing = { report: { isolated: false, paths: [] }, state: 'available' };
const withoutProbes: PathAgent = { unreachable: () => [], report: () => null, families: () => [] };

/** `changed` is called when the result of `unreachable` changes, or the peer's contacts do. */
export function createPathAgent(services: PeerServices, changed: () => void): PathAgent {
  const {
      host,
      self: { name },
    } = services,
    port = host?.ports.paths;
  if (host === undefined || port === undefined) return withoutProbes;
  const tracker = createPathTracker(services, host, port, review),
    rerouter = createRerouter(services, host, port);
  const tunnelTrial = createTunnelTrial(services, host, port);
  const isLiveOther = ({ node, peer }: Prober): boolean => node !== name && services.liveness(peer).status !== 'dead';
  let standing: Standing | null = null,
    skipped: readonly string[] = [];
  /** Counts of rounds: in all, and in a row for the others. */
  const rounds = { all: 0, closed: 0, unheard: 0, isolated: 0 };
  const writer = createSingleWriter((ops, done) => services.submit(ops, null, done));
  let timer: unknown = null,
    contacts = host.ports.network?.contacts?.();

  function runRound(): void {
    const dueMs = services.nowMs() + pathLimits.roundMs;
    const next = (): void => {
      timer = services.clock.setTimeout(runRound, Math.max(0, dueMs - services.nowMs()), 'routine');
    };
    tracker.probe((heard) => {
      const node = ownNode(services);
      rounds.all += 1;
      rounds.closed = heard === null ? rounds.closed + 1 : 0;
      rounds.unheard = heard === 0 ? rounds.unheard + 1 : 0;
      rounds.isolated =
        standing?.report.isolated && node !== null && reportOf(node)?.isolated ? rounds.isolated + 1 : 0;
      rerouter.roundEnded(tracker.paths);
      tunnelTrial.roundEnded();
      review();
      const before = contacts;
      contacts = host?.ports.network?.contacts?.();
      if (contacts !== before) changed();
      next();
    });
  }

  function review(): void {
    const node = ownNode(services),
      stored = node && reportOf(node),
      broken = tracker.broken();
    const unheard = rounds.unheard >= pathLimits.unheardRounds,
      isQuiet = !unheard && tracker.paths.values().every(({ fault }) => fault === null);
    const found = isQuiet ? healthy : standingOf(name, { broken, unheard, others: witnesses(broken, unheard), stored });
    const wasAvailable = (standing?.state ?? 'available') === 'available';
    standing =
      rounds.closed > 0 ? null : rounds.isolated < pathLimits.isolatedRounds ? { ...found, state: 'available' } : found;
    const isAvailable = (standing?.state ?? 'available') === 'available';
    if (isAvailable !== wasAvailable) services.trace('paths', isAvailable ? 'reached' : 'isolated', {});

    // Counting further than twice the failing paths could not change whether most paths fail.
    const toSkip = isQuiet ? [] : nodesToSkip(tracker.paths, countLiveOthers(2 * tracker.paths.size));
    if (!sameContent(toSkip, skipped)) {
      skipped = toSkip;
      changed();
    }
    if (node === null) return;
    const reported = awaitsEvidence(stored) ? node : withPathConditions(node, standing, services.wallMs());
    const ways = { detours: rerouter.detours(), publicPaths: tunnelTrial.stageOf(node) };
    write(node, withPlace(reported, services, ways, rounds.all));
  }

  /** Only a node that may be isolated needs all reports. Others need those about the nodes that they can't reach. */
  function witnesses(broken: readonly BrokenPath[], unheard: boolean): readonly Prober[] {
    const { all, reporters } = probersIn(services.state());
    return (unheard ? all : [...new Set(broken.flatMap(({ node }) => reporters.get(node) ?? []))]).filter(isLiveOther);
  }

  function countLiveOthers(atMost: number): number {
    return probersIn(services.state()).all.values().filter(isLiveOther).take(atMost).toArray().length;
  }

  /** A peer that has just started, or is reopening its sockets, knows less than its Node already says. */
  function awaitsEvidence(stored: PathReport | null): boolean {
    if (standing === null) return rounds.closed < pathLimits.warmUpRounds;
    return rounds.all < pathLimits.warmUpRounds && stored !== null && (stored.isolated || stored.paths.length > 0);
  }

  /** A write that fails is repeated after the next round. */
  function write(node: Node, next: Node): void {
    writer(() => (next === node ? null : updateOp(resources.nodes, node, next)));
  }

  return {
    start: runRound,
    stop() {
      if (timer !== null) services.clock.clearTimeout(timer);
    },
    finding: () =>
      standing?.state === 'failed' ? { check: 'network', detail: 'no other node reaches its pods' } : null,
    unreachable: () => skipped,
    report: () => standing?.report ?? null,
    families: () =>
      standing === null
        ? []
        : [
            {
              name: 'shoal_pod_network_path_broken',
              type: 'gauge',
              help: "Is 1 for each node to which this node's probes over the pod network fail, with the kind of fault.",
              samples: tracker.broken().map(({ node, fault }) => ({ labels: { to: node, fault }, value: 1 })),
            },
            single(
              'shoal_pod_network_skipped_nodes',
              'gauge',
              'Live nodes whose endpoints this node avoids.',
              skipped.length,
            ),
          ],
  };
}
