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
