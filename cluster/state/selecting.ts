// Finds the objects whose selectors match a pod, without scanning its namespace.

import type { ResourceName } from '../ids.ts';
import { demandedLabels, labelTexts } from '../objects/label-groups.ts';
import { resources } from '../objects/objects.ts';
import { matchesSelector } from '../objects/selector.ts';
import type { KubeObject, LabelSelector, Service } from '../objects/types.ts';
import { createGrouping } from './grouping.ts';
import type { State } from './state.ts';

/** Returns the objects of the pod's namespace that select it, sorted by name. */
export type Selecting<T> = (state: State, pod: Pick<KubeObject, 'metadata'>) => T[];

/** Call this once for each resource, at the top level of a module. An object without a selector selects nothing. */
export function createSelecting<T extends KubeObject>(
  resource: ResourceName,
  selectorOf: (object: T) => LabelSelector | undefined,
): Selecting<T> {
  const byLabel = createGrouping<T>(resource, (object) => {
    const selector = selectorOf(object);
    const labels = selector === undefined ? [] : (demandedLabels(selector) ?? ['*']);
    return labels.map((label) => `${object.metadata.namespace} ${label}`);
  });
  return (state, { metadata: { namespace, labels } }) => {
    if (state.objects.count(resource) === 0) return [];
    return ['*', ...labelTexts(labels)]
      .flatMap((label) => byLabel(state, `${namespace} ${label}`).values())
      .filter((object) => matchesSelector(selectorOf(object), labels))
      .sort((a, b) => (a.metadata.name < b.metadata.name ? -1 : 1));
  };
}

export const servicesSelecting = createSelecting<Service>(resources.services, ({ spec }) => {
  const matchLabels = spec?.selector ?? {};
  return Object.keys(matchLabels).length === 0 ? undefined : { matchLabels };
});

interface Budget extends KubeObject {
  readonly spec?: { readonly selector?: LabelSelector };
}

export const budgetsSelecting = createSelecting<Budget>(resources.podDisruptionBudgets, ({ spec }) => spec?.selector);
