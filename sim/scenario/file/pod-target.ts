// How faults and steps name a pod: `pod web-0`, `pod shop/web-0`, `pod app=web` or `pod shop/app=web`.
// Faults can also name several: `2 pods app=web`, `50% of pods app=web` or `all pods app=web`.

import { parseLabelSelector } from '../../../cluster/objects/selector.ts';
import { hash32, hashText } from '../../../cluster/random.ts';
import { checkedString } from './values.ts';

/** With a selector, it stands for one of the pods that match. */
export type PodTarget = { readonly namespace: string } & ({ readonly name: string } | { readonly selector: string });

export const podTarget = checkedString((text) =>
  parsePodTarget(text) === null ? 'expected "pod NAME", "pod NAMESPACE/NAME" or "pod LABEL=VALUE"' : null,
);

/** The pod that printed the line that a fault waited for. */
export const printingPod = 'that pod';
export const severalPods = /^(?:([1-9]\d{0,5})|(100|\d\d?(?:\.\d+)?)% of|all) pods? (\S+)$/;

export const isSinglePod = (target: string): boolean => target.startsWith('pod ');
export const isPodTarget = (target: string): boolean =>
  isSinglePod(target) || target === printingPod || severalPods.test(target);

/** Leaves out how many: `2 pods app=web` becomes `pod app=web`. */
export const withoutAmount = (target: string): string => target.replace(severalPods, 'pod $3');

/**
 * Returns the pods of each target, and none of them twice. The seed and the time choose among those that match, so
 * a fault hits the same pods whichever other faults are written down.
 */
export function choosePods<Pod>(
  targets: readonly string[],
  matching: (target: string) => readonly Pod[],
  seed: number,
  nowMs: number,
): Pod[][] {
  const taken = new Set<Pod>();
  return targets.map((target) => {
    const all = matching(withoutAmount(target));
    const free = all.filter((pod) => !taken.has(pod));
    const chosen: Pod[] = [];
    let lot = hash32(seed, hashText(target), Math.floor(nowMs));
    while (free.length > 0 && chosen.length < amountOf(target, all.length)) {
      chosen.push(...free.splice(lot % free.length, 1));
      lot = hash32(lot, chosen.length);
    }
    for (const pod of chosen) taken.add(pod);
    return chosen;
  });
}

function amountOf(target: string, matching: number): number {
  if (isSinglePod(target)) return 1;
  const [, count, percent = '100'] = severalPods.exec(target) ?? [];
  if (count !== undefined) return Number(count);
  return Number(percent) === 0 ? 0 : Math.max(1, Math.round((matching * Number(percent)) / 100));
}

export function parsePodTarget(target: string): PodTarget | null {
  // A label's prefix also ends in a slash, but has a dot, which no namespace has.
  const [, namespace = 'default', rest] = /^pod (?:([a-z0-9-]+)\/)?(\S+)$/.exec(target) ?? [];
  if (rest === undefined) return null;
  if (rest.includes('=')) return parseLabelSelector(rest).ok ? { namespace, selector: rest } : null;
  return /^[a-z0-9.-]+$/.test(rest) ? { namespace, name: rest } : null;
}
