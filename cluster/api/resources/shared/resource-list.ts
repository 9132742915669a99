// The stored form of a list of resource quantities.

import { canonicalQuantity, parseQuantity } from '../../../objects/quantity.ts';
import type { ResourceList } from '../../../objects/types.ts';
import type { Loose } from './validate.ts';

/** Quantities as Kubernetes stores them: canonical, and never finer than a thousandth. */
export function canonicalList(list: Loose<ResourceList>): ResourceList {
  const out: Record<string, string> = {};
  // A client may write a quantity as a JSON number.
  for (const [name, value] of Object.entries(list)) out[name] = canonicalMilli(String(value));
  return out;
}

function canonicalMilli(text: string): string {
  const nano = parseQuantity(text)?.nano ?? 0n;
  const rest = nano % 1_000_000n;
  if (rest <= 0n) return canonicalQuantity(text);
  return canonicalQuantity(`${(nano - rest) / 1_000_000n + 1n}m`);
}
