// Where one pod goes, and why nowhere: the filters, the scores and the rule for ties put together.
// The answer is a function of the pod, the view and the profile.

import { schedulerLimits } from '../../../cluster/limits/scheduler.ts';
import type { Candidate } from '../../../cluster/objects/kinds/requests.ts';
import { searchCached } from './cached-search.ts';
import type { Shortlist } from './cached-search.ts';
import { explainWait, measuredMemoryFilter } from './memory-fit.ts';
import type { Filter, PreparedFilter } from './plugin.ts';
import { defaultProfile, policyPlugin, profileIn } from './profile.ts';
import type { Profile } from './profile.ts';
import { sampleOf } from './sample.ts';
import { pickBest } from './ties.ts';
import { nodesPromised } from './view.ts';
import type { ClusterView, NodeView } from './view.ts';

export type Placement =
  | { readonly node: string }
  | {
      readonly node: null; readonly message: string;
      /** The filters that objected to some node: only what they look at can help. Sorted. */
      readonly filters: readonly string[];
    };

/** Throws a PolicyError if the profile's policy fails. */
export function placePod(candidate: Candidate, view: ClusterView, given: Profile = defaultProfile): Placement {
  const profile = profileIn(view, given);
  const count = view.ordered.length;
  if (count === 0) return { node: null, message: 'no nodes available to schedule pods', filters: [] };
  const checks = prepareChecks(candidate, view, profile);
  if ('reason' in checks) return refusal(count, [checks.reason], [checks.filter.name]);
  const promised = nodesPromised(view, candidate);
  const search = (nodes: readonly NodeView[]): Placement =>
    searchNodes(candidate, view, profile, checks, nodes, promised);
  const shortcut = view.nodes.get(expectedNode(candidate) ?? '');
  const placement = shortcut === undefined ? null : search([shortcut]);
  if (placement !== null && placement.node !== null) return placement;
  const shortlist = promised.size === 0 ? searchCached(candidate, view, profile, checks) : null;
  const best = shortlist === null ? null : bestOf(candidate, view, profile, shortlist);
  if (best !== null) return { node: best.name };
  // Only the plain scan can say why a pod fits nowhere.
  const scanned = search(view.ordered);
  if (scanned.node !== null || !scanned.filters.includes(measuredMemoryFilter.name)) return scanned;
  return { ...scanned, message: scanned.message + explainWait(candidate, view, checks) };
}

/** The best of these nodes for a pod that stands back behind every nominated pod, or null if it fits on none. */
export function placeAmong(
  candidate: Candidate, view: ClusterView, profile: Profile, nodes: readonly NodeView[],
): string | null {
  const checks = prepareChecks(candidate, view, profile);
  if ('reason' in checks) return null;
  const promised = nodesPromised(view, { ...candidate, priority: -Infinity });
  return searchNodes(candidate, view, profileIn(view, profile), checks, nodes, promised).node;
}

/** The node where room was made for the pod, or the only one that its affinity allows, as for a DaemonSet. */
function expectedNode({ pod: { spec, status } }: Candidate): string | undefined {
  const terms = spec.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution?.nodeSelectorTerms;
  const named = terms?.length === 1 ? terms[0]?.matchFields?.find(({ operator }) => operator === 'In') : undefined;
  return status?.nominatedNodeName ?? named?.values?.[0];
}

export type { PreparedFilter };

/** The filters that apply to this pod, or the first that rejects it outright. */
export function prepareChecks(
  candidate: Candidate, view: ClusterView, profile: Profile,
): readonly PreparedFilter[] | { readonly filter: Filter; readonly reason: string } {
  const checks: PreparedFilter[] = [];
  for (const filter of profile.filters) {
    const check = filter.prepare(candidate, view);
    if (typeof check === 'string') return { filter, reason: check };
    if (check !== null) checks.push({ filter, check });
  }
  return checks;
}

function searchNodes(
  candidate: Candidate, view: ClusterView, profile: Profile, checks: readonly PreparedFilter[],
  nodes: readonly NodeView[], promised: ReadonlyMap<string, NodeView>,
): Placement {
  const objections: Objections = { reasons: [], filters: [] };
  const { order, enough } = sampleOf(nodes.length, view, profile);
  for (let at = 0; at < nodes.length;) {
    let feasible: NodeView[] = [];
    for (; at < nodes.length && feasible.length < enough; at++) {
      const node = nodes[order[at] as number] as NodeView;
      const counted = promised.size === 0 ? node : promised.get(node.name) ?? node;
      if (isFeasible(checks, counted, objections)) feasible.push(node);
    }
    if (feasible.length === 0) break;
    const verdicts = profile.evaluate?.(candidate, feasible, view) ?? [];
    const totals = new Float64Array(feasible.length);
    let accepted = 0;
    for (const verdict of verdicts) {
      if (typeof verdict === 'number') totals[accepted++] = verdict;
      else objections.reasons.push(verdict);
    }
    if (accepted < verdicts.length) {
      objections.filters.push(policyPlugin);
      feasible = feasible.filter((_, index) => typeof verdicts[index] === 'number');
    }
    const positions = new Int32Array(feasible.map(({ position }) => position));
    const best = bestOf(candidate, view, profile, { positions, totals, scores: profile.scores });
    if (best !== null) return { node: best.name };
  }
  const counts = [...Map.groupBy(objections.reasons, String)].map(([reason, { length }]) => `${length} ${reason}`);
  return refusal(nodes.length, counts, [...new Set(objections.filters)]);
}

/** Collected cheaply, and counted only if the pod fits nowhere. */
interface Objections { readonly reasons: string[]; readonly filters: string[] }

function isFeasible(checks: readonly PreparedFilter[], node: NodeView, objections: Objections): boolean {
  for (const { filter, check } of checks) {
    const reasons = check(node);
    if (reasons.length === 0) continue;
    for (const reason of reasons) objections.reasons.push(reason);
    if (objections.filters.at(-1) !== filter.name) objections.filters.push(filter.name);
    return false;
  }
  return true;
}

/**
 * `0/3 nodes are available: 1 Insufficient cpu, 2 node(s) were unschedulable.`, sorted as Kubernetes sorts
 * it.
 */
function refusal(nodes: number, reasons: readonly string[], filters: readonly string[]): Placement {
  const parts = reasons.toSorted().slice(0, schedulerLimits.reasonsMax);
  if (parts.length < reasons.length) parts.push(`and ${reasons.length - parts.length} more reasons`);
  return { node: null, message: `0/${nodes} nodes are available: ${parts.join(', ')}.`, filters: filters.toSorted() };
}

/** The node with the highest sum of weighted scores. */
function bestOf(
  candidate: Candidate, view: ClusterView, { ties }: Profile, { positions, totals, scores }: Shortlist,
): NodeView | null {
  if (positions.length === 0) return null;
  if (positions.length > 1 && scores.length > 0) {
    const nodes: NodeView[] = [];
    for (const position of positions) nodes.push(view.ordered[position] as NodeView);
    for (const { weight, rate } of scores) {
      const rates = rate(candidate, nodes, view);
      for (let at = 0; at < rates.length; at++) totals[at] = (totals[at] ?? 0) + weight * (rates[at] ?? 0);
    }
  }
  return view.ordered[pickBest(view, positions, totals, ties, candidate.pod.metadata.uid)] ?? null;
}
