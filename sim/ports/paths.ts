// The paths port of the simulator. Pod traffic follows the network's partitions, and can also be blocked alone.

import type { PeerId } from '../../cluster/ids.ts';
import { pathLimits } from '../../cluster/limits/paths.ts';
import type { HostEvent } from '../../cluster/ports/host.ts';
import type { ConnectOutcome, PathsPort, PathsReply, ProbeOutcome } from '../../cluster/ports/paths.ts';
import type { SimScheduler } from './heap.ts';

/** Drops traffic of the pod network, and none between peers. */
export interface PodTrafficBlock {
  readonly node: string;
  /** The other end. Without it, the node's firewall drops the traffic from and to all nodes. */
  readonly other?: string;
  /** `all` by default. */
  readonly drops?: 'all' | 'large' | 'probes';
}

export interface SimPaths {
  /** For a new process on the node. */
  open(node: SimPathNode, deliver: (event: HostEvent<'paths'>) => void): PathsPort;
  /** Returns a function that lifts the block. */
  block(block: PodTrafficBlock): () => void;
  /** Whether a pod on one node can exchange packets of any size with a pod on the other. */
  carries(from: string, to: string): boolean;
}

export interface SimPathNode {
  readonly name: string;
  readonly id: PeerId;
  /** Whether this process runs and is not paused. */
  answers(): boolean;
  /** Whether the host is up, so that its pods answer. */
  hasPods(): boolean;
}

/** What passes where large packets are dropped. */
const narrowPathBytes = 1_350;

export function createSimPaths(scheduler: SimScheduler, passes: (from: PeerId, to: PeerId) => boolean): SimPaths {
  const nodes = new Map<string, { readonly node: SimPathNode; isOpen: boolean; heard: number }>();
  const blocks = new Set<PodTrafficBlock>();

  const blocking = (a: string, b: string, what: PodTrafficBlock['drops']): readonly PodTrafficBlock[] =>
    [...blocks].filter(({ node, other, drops = 'all' }) =>
      drops === what && ((node === a && (other ?? b) === b) || (node === b && (other ?? a) === a)));

  function isLinked(from: string, to: string): boolean {
    const a = nodes.get(from)?.node, b = nodes.get(to)?.node;
    return a !== undefined && b !== undefined && passes(a.id, b.id);
  }
  const isTwoWay = (a: string, b: string): boolean => isLinked(a, b) && isLinked(b, a);

  function probe(from: string, to: string): ProbeOutcome {
    const target = nodes.get(to);
    const isDropped = blocking(from, to, 'all').length > 0 || blocking(from, to, 'probes').length > 0;
    if (target?.isOpen !== true || !target.node.answers() || isDropped || !isLinked(from, to)) return { passed: 'none' };
    target.heard += 1;
    if (!isLinked(to, from)) return { passed: 'none' };
    return blocking(from, to, 'large').length > 0 ? { passed: 'small', bytes: narrowPathBytes } : { passed: 'all' };
  }

  function connect(from: string, to: string, triesPods: boolean): ConnectOutcome {
    const target = nodes.get(to), found = blocking(from, to, 'all');
    const listens = triesPods ? target?.node.hasPods() : target?.isOpen && target.node.answers();
    if (listens !== true || !isTwoWay(from, to)) return 'none';
    if (found.length === 0) return 'pod';
    // The host's own connections don't pass its forward chain.
    return found.every(({ node, other }) => node === from && other === undefined) ? 'host' : 'none';
  }

  return {
    open(node, deliver) {
      const own = { node, isOpen: false, heard: 0 };
      nodes.set(node.name, own);
      const reply = (op: string, afterMs: number, event: PathsReply): void =>
        void scheduler.at(scheduler.nowMs() + afterMs, () => deliver({ type: 'host', port: 'paths', op, event }));
      return {
        probe(op, targets) {
          const results = targets.map((target) => probe(node.name, target.node));
          const afterMs = results.every(({ passed }) => passed === 'all') ? 1 : pathLimits.answerTimeoutMs;
          reply(op, afterMs, { type: 'probed', results, heard: own.heard });
          own.isOpen = true;
          own.heard = 0;
        },
        connect(op, groups) {
          const results = groups.map(({ target, pods }) => connect(node.name, target.node, pods.length > 0));
          const afterMs = results.every((result) => result === 'pod') ? 1 : pathLimits.connectTimeoutMs;
          reply(op, afterMs, { type: 'connected', results });
        },
      };
    },
    block(given) {
      const block = { ...given };
      blocks.add(block);
      return () => void blocks.delete(block);
    },
    carries: (from, to) => isTwoWay(from, to) && [...blocking(from, to, 'all'), ...blocking(from, to, 'large')].length === 0,
  };
}
