// Where other pods would keep a pod's replacement away: by their host ports, or by required affinity and anti-affinity.
// The scheduler's filters need a view of the whole cluster, which is too costly to build for each workload.

import { objectKey } from '../../../../cluster/ids.ts';
import { memoize } from '../../../../cluster/memoize.ts';
import { isActive } from '../../../../cluster/objects/kinds/pod-state.ts';
import { requestOf } from '../../../../cluster/objects/kinds/requests.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import { labelOf, matchesSelector } from '../../../../cluster/objects/selector.ts';
import type { Node, Pod } from '../../../../cluster/objects/types.ts';
import { get, podsOnNode } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { holdsPort } from '../../../agents/kubelet/admit.ts';
import { affinityTermsOf } from '../../../../cluster/objects/kinds/affinity-terms.ts';
import type { AffinityTerm } from '../../../../cluster/objects/kinds/affinity-terms.ts';
import { createGrouping } from '../../../../cluster/state/grouping.ts';
import { anyNamespace, podsMatching } from '../../../../cluster/state/pods-by-label.ts';
import { sum } from '../../../../cluster/sum.ts';
import { filedUnder, selectorPaths } from '../../../../cluster/objects/label-groups.ts';

export interface Neighbours {
  allow(node: Node): boolean;
  /** For each required affinity, the label and the values of which a node must have one. */
  readonly required: readonly { readonly label: string; readonly values: readonly string[] }[];
  /** How many domains its anti-affinities and those of others rule out. */
  readonly excluded: number;
}

/** The pods on the pod's own node don't count, because they are lost with it. */
export function neighboursOf(state: State, pod: Pod): Neighbours {
  const survives = (other: Pod): boolean =>
    Boolean(other.spec.nodeName) && other.spec.nodeName !== pod.spec.nodeName && isActive(other);
  const rules = [
    ...requiredTerms(pod).map((term) => ({ term, others: podsSelectedBy(state, term) })),
    ...termsRepelling(state, pod),
  ].map(({ term, others }) => {
    const nodes = others
      .filter(survives)
      .map(({ spec }) => get<Node>(state, objectKey(resources.nodes, '', spec.nodeName ?? '')));
    return { term, domains: new Set(nodes.flatMap((node) => domainOf(node, term) ?? [])) };
  });
  const allow = (node: Node): boolean =>
    rules.every(({ term, domains }) => {
      const domain = domainOf(node, term);
      if (domain === undefined) return term.weight < 0;
      return term.weight < 0 ? !domains.has(domain) : domains.size === 0 || domains.has(domain);
    }) &&
    !requestOf(pod).hostPorts.some((port) =>
      podsOnNode(state, node.metadata.name).some((other) => survives(other) && holdsPort(other, port)),
    );
  return {
    allow,
    required: rules
      .filter(({ term, domains }) => term.weight >= 0 && domains.size > 0)
      .map(({ term, domains }) => ({ label: term.topologyKey, values: [...domains] })),
    excluded: sum(rules.filter(({ term }) => term.weight < 0).map(({ domains }) => domains.size)),
  };
}

const requiredTerms = (pod: Pod): AffinityTerm[] => affinityTermsOf(pod).filter(({ required }) => required);

const repellingTerms = memoize((pod: Pod) => requiredTerms(pod).filter(({ weight }) => weight < 0));

const scopesOf = ({ namespaces, namespaceSelector }: AffinityTerm): readonly string[] =>
  namespaceSelector === undefined ? [...new Set(namespaces)] : [anyNamespace];

const podsSelectedBy = (state: State, term: AffinityTerm): Pod[] =>
  scopesOf(term)
    .flatMap((scope) => podsMatching(state, scope, term.selector))
    .filter((other) => selects(state, term, other));

/** Pods with a required anti-affinity, by the namespaces that it looks at and the labels that it demands. */
const repellers = createGrouping<Pod>(resources.pods, (pod) =>
  pod.spec.affinity?.podAntiAffinity === undefined
    ? []
    : repellingTerms(pod).flatMap((term) => scopesOf(term).flatMap((scope) => selectorPaths(scope, term.selector))),
);

function termsRepelling(state: State, pod: Pod): { term: AffinityTerm; others: Pod[] }[] {
  const { namespace = '', labels } = pod.metadata;
  const others = new Set(
    [namespace, anyNamespace].flatMap((scope) => filedUnder((path) => repellers(state, path), scope, labels)),
  );
  const rules = [...others].flatMap((other) => repellingTerms(other).map((term) => ({ term, other })));
  const byTopology = Map.groupBy(
    rules.filter(({ term }) => selects(state, term, pod)),
    ({ term }) => term.topologyKey,
  );
  return [...byTopology.values()].flatMap((alike) =>
    alike.slice(0, 1).map(({ term }) => ({ term, others: alike.map(({ other }) => other) })),
  );
}

const domainOf = (node: Node | null, { topologyKey }: AffinityTerm): string | undefined =>
  labelOf(node?.metadata.labels, topologyKey);

const selects = (state: State, term: AffinityTerm, { metadata: { namespace = '', labels } }: Pod): boolean =>
  matchesSelector(term.selector, labels) &&
  (term.namespaces.includes(namespace) ||
    matchesSelector(
      term.namespaceSelector,
      get(state, objectKey(resources.namespaces, '', namespace))?.metadata.labels,
    ));
