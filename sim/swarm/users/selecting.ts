// Label selectors as a user says and means them. What always holds: what a term picks is worked out here,
// from the documentation, and not by the product.
// Source: Kubernetes, "Labels and Selectors": `notin` and `!=` pick what lacks the label, too.

import type { Random } from '../../../cluster/random.ts';

export type Labels = Readonly<Record<string, string>>;

export interface Term {
  readonly key: string;
  readonly op: '=' | '!=' | 'in' | 'notin' | 'exists' | 'lacks';
  readonly values: readonly string[];
}

const ops = ['=', '!=', 'in', 'notin', 'exists', 'lacks'] as const;

export function drawTerm(random: Random, key: string, values: readonly string[]): Term {
  const op = ops[random.below(ops.length)] ?? '=', from = random.below(values.length);
  return { key, op, values: values.slice(from, op === 'in' || op === 'notin' ? from + 2 : from + 1) };
}

export function selectorOf(terms: readonly Term[]): string {
  return terms.map(({ key, op, values }) => {
    switch (op) {
      case '=': case '!=': return `${key}${op}${values[0]}`;
      case 'in': case 'notin': return `${key} ${op} (${values.join()})`;
      case 'exists': return key;
      case 'lacks': return `!${key}`;
    }
  }).join();
}

export const picks = (terms: readonly Term[], labels: Labels): boolean =>
  terms.every(({ key, op, values }) => {
    const value = labels[key], isNamed = value !== undefined && values.includes(value);
    switch (op) {
      case '=': case 'in': return isNamed;
      case '!=': case 'notin': return !isNamed;
      case 'exists': return value !== undefined;
      case 'lacks': return value === undefined;
    }
  });
