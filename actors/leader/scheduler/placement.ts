// Where one pod goes, and why nowhere: the filters, the scores and the rule for ties put together.
// The answer is a function of the pod, the view and the profile.

import { schedulerLimits } from '../../../cluster/limits/scheduler.ts';
import { hash32, hashText } from '../../../cluster/random.ts';
import type { Candidate } from '../../../cluster/objects/requests.ts';
import type { Filter, NodeCheck } from './plugin.ts';
import { defaultProfile, policyPlugin } from './profile.ts';
import type { Profile } from './profile.ts';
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
export function placePod(candidate: Candidate, view: ClusterView, profile: Profile = defaultProfile): Placement {
  const count = view.ordered.length;
  if (count === 0) return { node: null, message: 'no nodes available to schedule pods', filters: [] };
  const checks = prepareChecks(candidate, view, profile);
  if ('reason' in checks) return refusal(count, [checks.reason], [checks.filter.name]);
  const search = (nodes: readonly NodeView[]): Placement => searchNodes(candidate, view, profile, checks, nodes);
  const shortcut = view.nodes.get(expectedNode(candidate) ?? '');
  const placement = shortcut === undefined ? null : search([shortcut]);
  return placement !== null && placement.node !== null ? placement : search(view.ordered);
}

/** The node where room was made for the pod, or the only one that its affinity allows, as for a DaemonSet. */
function expectedNode({ pod: { spec, status } }: Candidate): string | undefined {
  const terms = spec.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution?.nodeSelectorTerms;
  const named = terms?.length === 1 ? terms[0]?.matchFields?.find(({ operator }) => operator === 'In') : undefined;
  return status?.nominatedNodeName ?? named?.values?.[0];
}

export interface PreparedFilter { readonly filter: Filter; readonly check: NodeCheck }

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
  nodes: readonly NodeView[],
): Placement {
  const objections: Objections = { reasons: [], filters: [] };
  const promised = nodesPromised(view, candidate), enough = profile.nodesToScore(nodes.length);
  // A search that may stop early strides through the nodes, because neighbours by name tend to share a zone.
  const stride = enough < nodes.length ? strideFor(nodes.length) : 1;
  const batch = Math.floor(view.podsCounted / schedulerLimits.podsPerSample);
  let at = enough < nodes.length ? hash32(batch) % nodes.length : 0;
  for (let left = nodes.length; left > 0;) {
    let feasible: NodeView[] = [];
    for (; left > 0 && feasible.length < enough; left--, at = (at + stride) % nodes.length) {
      const node = nodes[at] as NodeView, counted = promised.size === 0 ? node : promised.get(node.name) ?? node;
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
    const best = bestOf(candidate, view, profile, feasible, totals);
    if (best !== null) return { node: best.name };
  }
  const counts = [...Map.groupBy(objections.reasons, String)].map(([reason, { length }]) => `${length} ${reason}`);
  return refusal(nodes.length, counts, [...new Set(objections.filters)]);
}

/** Coprime to the count, so that every node is visited, and near the golden ratio, so that visits spread evenly. */
function strideFor(count: number): number {
  let stride = Math.floor(count * 0.618);
  while (gcd(stride, count) !== 1) stride += 1;
  return stride;
}

const gcd = (a: number, b: number): number => (b === 0 ? a : gcd(b, a % b));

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

/** The node with the highest sum of weighted scores. `totals` starts with the policy's own scores. */
function bestOf(
  candidate: Candidate, view: ClusterView, profile: Profile, nodes: readonly NodeView[], totals: Float64Array,
): NodeView | null {
  const first = nodes[0];
  if (first === undefined || nodes.length === 1) return first ?? null;
  for (const { weight, rate } of profile.scores) {
    const rates = rate(candidate, nodes, view);
    for (let at = 0; at < rates.length; at++) totals[at] = (totals[at] ?? 0) + weight * (rates[at] ?? 0);
  }
  const podHash = hashText(`${candidate.pod.metadata.uid}/`);
  let best = first, bestTotal = totals[0] ?? 0;
  for (let at = 1; at < nodes.length; at++) {
    const node = nodes[at] ?? best, total = totals[at] ?? 0;
    if (total > bestTotal || (total === bestTotal && winsTie(profile, podHash, node, best))) {
      best = node;
      bestTotal = total;
    }
  }
  return best;
}

/** The hash spreads pods of different owners over equal nodes; names decide where even it is equal. */
function winsTie({ ties }: Profile, podHash: number, a: NodeView, b: NodeView): boolean {
  if (ties === 'name') return a.name < b.name;
  if (ties === 'fewest-pods' && a.used.pods !== b.used.pods) return a.used.pods < b.used.pods;
  const left = hashText(a.name, podHash), right = hashText(b.name, podHash);
  if (left === right) return a.name < b.name;
  // FNV gives similar names similar hashes, so a uniform choice needs a second mix.
  return ties === 'random' ? hash32(left) < hash32(right) : left < right;
}
