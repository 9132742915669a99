// A state that is near its limit, and nodes that are too small for it or for their rules, as `shoal status` lists them.

import { splitKey } from '../../../../cluster/ids.ts';
import type { ObjectKey } from '../../../../cluster/ids.ts';
import { limits } from '../../../../cluster/limits.ts';
import { budgetLimits } from '../../../../cluster/limits/budget.ts';
import { bytesText } from '../../../../cluster/objects/values/amounts.ts';
import { qualified, subjectOf } from '../../../../cluster/protocol/status.ts';
import { budgetOfNode, capacityOf, stateBytes, stateLimit } from '../../../../cluster/state/capacity.ts';
import { contentsOf } from '../../../../cluster/state/state.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { UsagePart } from '../../../../cluster/state/memory/usage.ts';
import { createPolicyBudget, nodesNearPolicyBudget } from '../../../agents/podnetwork/policy-budget.ts';
import type { Problem } from '../../../peer/status.ts';
import { keyOf, resources } from '../../../../cluster/objects/objects.ts';
import type { Service } from '../../../../cluster/objects/types.ts';
import { list } from '../../../../cluster/state/query.ts';
import { beyondRuleBudget, ruleBytesOf } from '../../../../cluster/state/network/service-rules.ts';
import { serversIn, isWitness } from '../../../../cluster/state/nodes/servers.ts';

interface Member {
  readonly name: string;
  readonly liveness: string;
}

export function memoryProblems(state: State, members: readonly Member[]): Problem[] {
  return [...stateProblems(state, members), ...serviceProblems(state), ...policyProblems(state)];
}

function nameOfKey(key: string): string {
  const { namespace, name } = splitKey(key as ObjectKey);
  return `${namespace}/${name}`;
}

function policyProblems(state: State): Problem[] {
  const leftOutOn = createPolicyBudget(state);
  const nodeByPolicy = new Map(
    nodesNearPolicyBudget(state).flatMap((name) => leftOutOn(name).map((key) => [key, name] as const)),
  );
  return [...nodeByPolicy].map(([key, node]) => ({
    reason: 'PolicyTooLarge',
    subject: `networkpolicy/${nameOfKey(key)}`,
    message:
      `${node} has no memory for the rules of NetworkPolicy ${nameOfKey(key)}, so it allows no traffic there. ` +
      'Merge its rules, have them select fewer pods, or restart the node with more memory.',
  }));
}

function serviceProblems(state: State): Problem[] {
  const smallest = serversIn(state)
    .map(({ metadata: { name } }) => ({ name, budget: budgetOfNode(state, name) ?? Infinity }))
    .reduce((a, b) => (b.budget < a.budget ? b : a), { name: '', budget: Infinity });
  if (smallest.budget === Infinity) return [];
  const bytes = new Map<string, number>(
    list<Service>(state, resources.services).map((one) => [keyOf(resources.services, one), ruleBytesOf(state, one)]),
  );
  const leftOut = beyondRuleBudget(bytes, smallest.budget);
  if (leftOut.length === 0) return [];
  const named = leftOut
    .slice(0, budgetLimits.largestNamed)
    .map((key) => `${nameOfKey(key)} (${bytesText(bytes.get(key) ?? 0)})`);
  const more = leftOut.length > named.length ? ` and ${leftOut.length - named.length} more` : '';
  const message =
    `Nodes as small as ${smallest.name} have no memory for the rules of these Services, and don't serve them: ${named.join(', ')}${more}. ` +
    'Use fewer ports or endpoints, turn session affinity off, or restart the nodes with more memory.';
  return [{ reason: 'ServiceTooLarge', subject: 'cluster', message }];
}

function stateProblems(state: State, members: readonly Member[]): Problem[] {
  const limit = stateLimit(state);
  if (limit === null) return [];
  const bytes = stateBytes(state);
  const sized = members
    .flatMap(({ name, liveness }) => {
      const budget = budgetOfNode(state, name);
      return budget === null ? [] : [{ name, isLive: liveness !== 'dead', capacity: capacityOf(budget) }];
    })
    .toSorted((a, b) => a.capacity - b.capacity);
  const tooSmall = sized
    .filter(({ capacity }) => capacity < Math.min(limit, bytes * budgetLimits.headroom))
    .map(({ name, capacity }): Problem => {
      const other = isWitness(state, name) ? 'replace the witness' : 'have it leave and join as a worker';
      const message =
        `${name} has memory for a state of ${bytesText(capacity)}, too little for this one of ${bytesText(bytes)} ` +
        `and its growth. Restart it with more memory, delete objects, or ${other}.`;
      return { reason: 'MemberTooSmall', subject: `node/${name}`, message };
    });
  if (bytes < limit * budgetLimits.warningShare) return tooSmall;
  return [ofSize(state, limit, sized.find(({ isLive, capacity }) => isLive || capacity === limit)?.name), ...tooSmall];
}

function ofSize(state: State, limit: number, smallest: string | undefined): Problem {
  const { bytes, parts } = contentsOf(state).usage;
  const isFull = bytes + limits.objectBytesMax > limit;
  const size = `${bytesText(bytes)} of ${bytesText(limit)}`;
  const kinds = largest(parts.values(), ({ resource }) => qualified(subjectOf(resource)));
  const namespaces = largest(parts.values(), ({ namespace }) => namespace);
  const sentences = [
    isFull
      ? `The cluster's state is full (${size}), so writes that don't fit are refused.`
      : `The cluster's state is ${Math.floor((100 * bytes) / limit)}% full (${size}).`,
    largestPart(parts.values()),
    `Largest kinds: ${kinds}.`,
    `Largest namespaces: ${namespaces}.`,
    limit >= limits.largeStateBytesMax
      ? 'Delete objects.'
      : `Delete objects, or restart the members with more memory${smallest === undefined ? '' : `, starting with ${smallest}`}.`,
  ];
  return { reason: isFull ? 'StateFull' : 'StateNearlyFull', subject: 'cluster', message: sentences.join(' ') };
}

/** An account's objects of one kind count together. Where the writer isn't known, those of a namespace do. */
function largestPart(parts: readonly UsagePart[]): string {
  const writerOf = ({ writer, leadBytes, bytes }: UsagePart): string | undefined =>
    leadBytes * 2 >= bytes ? writer : undefined;
  const sizeOf = (group: readonly UsagePart[]): number => group.reduce((sum, { bytes }) => sum + bytes, 0);
  const group = Map.groupBy(parts, (part) => `${part.resource} ${writerOf(part) ?? `/${part.namespace}`}`)
    .values()
    .reduce((a, b) => (sizeOf(b) > sizeOf(a) ? b : a));
  const part = group[0] as UsagePart;
  const place =
    group.length > 1 ? ` in ${group.length} namespaces` : part.namespace && ` in namespace ${part.namespace}`;
  const by = writerOf(part) === undefined ? '' : `, written by ${part.writer}`;
  return `The most goes to ${qualified(subjectOf(part.resource))}${place} (${bytesText(sizeOf(group))})${by}.`;
}

/** The largest groups with their sizes. Beside the first, those that would round to nothing are left out. */
function largest(parts: readonly UsagePart[], nameOf: (part: UsagePart) => string): string {
  const sums = new Map<string, number>();
  for (const part of parts) sums.set(nameOf(part), (sums.get(nameOf(part)) ?? 0) + part.bytes);
  sums.delete('');
  return [...sums]
    .toSorted(([, a], [, b]) => b - a)
    .slice(0, budgetLimits.largestNamed)
    .filter(([, bytes], at) => at === 0 || bytes >= 2 ** 20 / 10)
    .map(([name, bytes]) => `${name} (${bytesText(bytes)})`)
    .join(', ');
}
