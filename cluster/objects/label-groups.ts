// Names under which an index files selectors, so that an object's labels find the few that could match it.

import type { Labels } from './selector.ts';
import type { LabelSelector } from './types.ts';

/** Each label as `key=value`. */
export const labelTexts = (labels: Labels | undefined): string[] =>
  Object.entries(labels ?? {}).map(([key, value]) => `${key}=${value}`);

/** Labels of which every match has at least one. Null if the selector demands no particular value. */
export function demandedLabels(selector: LabelSelector | undefined | null): string[] | null {
  const labels = labelTexts(selector?.matchLabels);
  // Many applications share the other common labels, such as their component or what manages them.
  const telling = labels.find((label) => /^(app|app\.kubernetes\.io\/(name|instance))=/.test(label)) ?? labels[0];
  if (telling !== undefined) return [telling];
  const listed = selector?.matchExpressions?.find(({ operator }) => operator === 'In');
  return listed?.values?.map((value) => `${listed.key}=${value}`) ?? null;
}

// Where many selectors may share any one label, they are filed in a trie of all that they demand. A selector is in the
// group of its path, and with a final space in that of each step on the way, which tells a search to go on.

/** The groups in which to file a selector. A missing one matches nothing, and is in none. */
export function selectorPaths(scope: string, selector: LabelSelector | undefined | null): string[] {
  if (selector === undefined || selector === null) return [];
  const expressions = selector.matchExpressions ?? [];
  const present = expressions.filter(({ operator }) => operator === 'Exists').map(({ key }) => key);
  const demanded = [...labelTexts(selector.matchLabels), ...present];
  // Each further list would multiply the paths.
  const listed = expressions.find(({ operator }) => operator === 'In');
  const choices = listed?.values?.map((value) => [...demanded, `${listed.key}=${value}`]) ?? [demanded];
  return choices.flatMap((choice) => {
    const steps = [...new Set(choice)].sort();
    const onTheWay = steps.map((_, at) => `${[scope, ...steps.slice(0, at)].join(' ')} `);
    return [...onTheWay, [scope, ...steps].join(' ')];
  });
}

/** What `selectorPaths` has filed for every selector that could match these labels. */
export function filedUnder<T>(
  groupAt: (path: string) => { readonly size: number; values(): readonly T[] },
  scope: string,
  labels: Labels | undefined,
): T[] {
  const steps = [...labelTexts(labels), ...Object.keys(labels ?? {})].sort();
  function search(path: string, from: number): T[] {
    const further = groupAt(`${path} `).size === 0 ? [] : steps.slice(from);
    return [...groupAt(path).values(), ...further.flatMap((step, at) => search(`${path} ${step}`, from + at + 1))];
  }
  return search(scope, 0);
}
