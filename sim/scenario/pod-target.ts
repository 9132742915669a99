// How faults and steps name a pod: `pod web-0`, `pod shop/web-0`, `pod app=web` or `pod shop/app=web`.

import { parseLabelSelector } from '../../cluster/objects/selector.ts';
import { checkedString } from './values.ts';

/** With a selector, it stands for one of the pods that match. */
export type PodTarget = { readonly namespace: string } & ({ readonly name: string } | { readonly selector: string });

export const podTarget = checkedString((text) =>
  parsePodTarget(text) === null ? 'expected "pod NAME", "pod NAMESPACE/NAME" or "pod LABEL=VALUE"' : null,
);

export const isPodTarget = (target: string): boolean => target.startsWith('pod ');

export function parsePodTarget(target: string): PodTarget | null {
  // A label's prefix also ends in a slash, but has a dot, which no namespace has.
  const [, namespace = 'default', rest] = /^pod (?:([a-z0-9-]+)\/)?(\S+)$/.exec(target) ?? [];
  if (rest === undefined) return null;
  if (rest.includes('=')) return parseLabelSelector(rest).ok ? { namespace, selector: rest } : null;
  return /^[a-z0-9.-]+$/.test(rest) ? { namespace, name: rest } : null;
}
