// The interfaces of filters and scores. To add one, write a file and list it in filters.ts or scores.ts.

import { sameContent } from '../../../cluster/canonical.ts';
import type { Candidate } from '../../../cluster/objects/kinds/requests.ts';
import type { KubeObject, Node } from '../../../cluster/objects/types.ts';
import type { DomainCounts } from './topology.ts';
import type { ClusterView, NodeView } from './view.ts';

interface Plugin {
  readonly name: string;
  /**
   * Allows caching. Returns, as JSON data, everything that the result for a node depends on, other than that Node
   * object and the pods on it.
   */
  readonly cacheKey?: (candidate: Candidate, view: ClusterView) => unknown;
}

export interface Filter extends Plugin {
  /** A policy may disable it. */
  readonly optional?: true;
  /** Its verdict depends on the pods on the node, so preemption may change it. */
  readonly room?: true;
  /** Runs once per pod. Returns the check for each node, null to accept all nodes, or a reason to reject all. */
  readonly prepare: (candidate: Candidate, view: ClusterView) => NodeCheck | string | null;
  /** Whether pods that it rejected deserve another try. A new node always earns one. */
  readonly helpedBy: (event: ClusterEvent) => boolean;
}

export interface NodeCheck {
  /** Returns the reasons to reject the node, or `content` if there are none. */
  (node: NodeView): readonly string[];
  /** The same check as data, which is faster to apply to many nodes. It doesn't hold for trial copies. */
  readonly bounds?: readonly DomainBound[];
}

/** A node passes if its domain has from `min` to `max` of these pods. */
export interface DomainBound {
  readonly pods: DomainCounts;
  readonly min: number;
  readonly max: number;
  /** Whether nodes without the topology label fail. */
  readonly needsLabel: boolean;
}

export const withBounds = (bounds: readonly DomainBound[], check: NodeCheck): NodeCheck =>
  Object.assign(check, { bounds });

/** Passes if all checks do, and otherwise gives the reasons of the first that fails. All must have bounds. */
export function allOf(checks: readonly NodeCheck[]): NodeCheck {
  return withBounds(
    checks.flatMap(({ bounds = [] }) => bounds),
    (node) => {
      for (const check of checks) {
        const reasons = check(node);
        if (reasons.length > 0) return reasons;
      }
      return content;
    },
  );
}

export interface PreparedFilter {
  readonly filter: Filter;
  readonly check: NodeCheck;
}

export const content: readonly string[] = [];

export interface Score extends Plugin {
  readonly weight: number;
  /** True if all nodes would get the same score, so that rating them can be skipped. */
  readonly isUniform?: (candidate: Candidate, view: ClusterView) => boolean;
  /** From 0 to 100 for each node, in the order of `nodes`; empty if it has no preference. */
  readonly rate: (candidate: Candidate, nodes: readonly NodeView[], view: ClusterView) => readonly number[];
}

export type ClusterEvent =
  | { readonly type: 'nodeUpdated'; readonly node: Node; readonly before: Node }
  /** A pod was bound, or a bound pod was relabelled or began to terminate. */
  | { readonly type: 'podChanged' }
  | { readonly type: 'nodeDeleted' | 'roomFreed' | 'namespaceChanged' | 'storageChanged' | 'estimateChanged' };

export const sameLabels = (a: KubeObject, b: KubeObject): boolean =>
  a.metadata.labels === b.metadata.labels || sameContent(a.metadata.labels ?? {}, b.metadata.labels ?? {});

export const isNodeRelabelled = (event: ClusterEvent): boolean =>
  event.type === 'nodeUpdated' && !sameLabels(event.node, event.before);

/** Maps the lowest value to 0 and the highest to 100. */
export function normalize(values: readonly number[], lowest = values.reduce((a, b) => Math.min(a, b))): number[] {
  const range = values.reduce((a, b) => Math.max(a, b)) - lowest;
  return values.map((value) => (range === 0 ? 0 : Math.floor(((value - lowest) * 100) / range)));
}
