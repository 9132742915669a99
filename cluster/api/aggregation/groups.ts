// All groups that the API announces, whoever serves them, in the order in which clients should look at them.
//
// What always holds: a group-version is served by one: by whom its APIService names, else by the cluster
// itself. The order is that of the priorities, then of the names; of versions that are equals the newest
// stable one comes first.
// Source: kube-aggregator pkg/apis/apiregistration/v1/helper (SortedByGroupAndVersion).

import type { State } from '../../state/state.ts';
import { compareVersions } from '../routing/registry.ts';
import type { GroupVersion, Registry } from '../routing/registry.ts';
import { priorityOf } from './priorities.ts';
import type { Priority } from './priorities.ts';
import { aggregatedIn } from '../resources/apiservices.ts';
import type { Aggregated } from '../resources/apiservices.ts';

export interface ServedVersion {
  readonly group: string;
  readonly version: string;
  /** The kinds that the cluster has for it, or who else serves it. */
  readonly by: { readonly own: GroupVersion } | { readonly other: Aggregated };
}

export interface ServedGroup { readonly name: string; readonly versions: readonly ServedVersion[] }

type Made = WeakMap<ReadonlyMap<string, Aggregated>, readonly ServedGroup[]>;
const made = new WeakMap<Registry, Made>();

export function servedGroups(registry: Registry, state: State): readonly ServedGroup[] {
  const others = aggregatedIn(state), known = made.get(registry) ?? new WeakMap() as Made;
  let groups = known.get(others);
  if (groups === undefined) {
    known.set(others, groups = sorted(registry, others));
    made.set(registry, known);
  }
  return groups;
}

interface Ranked extends ServedVersion { readonly priority: Priority }

function sorted(registry: Registry, others: ReadonlyMap<string, Aggregated>): readonly ServedGroup[] {
  const all: Ranked[] = registry.groupVersions()
    .filter(({ group, version }) => !others.has(`${group}/${version}`))
    .map((own) => ({
      group: own.group, version: own.version, by: { own }, priority: priorityOf(own.group, own.version),
    }));
  for (const other of others.values()) {
    const { group = '', version = '', groupPriorityMinimum, versionPriority } = other.spec;
    all.push({ group, version, by: { other },
      priority: { group: groupPriorityMinimum, version: versionPriority } });
  }
  const byGroup = new Map<string, Ranked[]>();
  for (const one of all) byGroup.set(one.group, [...byGroup.get(one.group) ?? [], one]);
  return [...byGroup].map(([name, versions]) => ({
    name, highest: Math.max(...versions.map(({ priority }) => priority.group)),
    versions: versions.sort((a, b) => b.priority.version - a.priority.version
      || compareVersions(a.version, b.version)),
  })).sort((a, b) => b.highest - a.highest || (a.name < b.name ? -1 : 1));
}
