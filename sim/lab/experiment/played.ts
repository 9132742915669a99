// Describes what a seed made of the workload and the failures, so that the report can warn of too little variety.

import { hash32, hashText } from '../../../cluster/random.ts';
import type { Outage, Replica, Span } from '../model/types.ts';

export function digestOf(replicas: readonly Replica[], outages: readonly Outage[]): number {
  let digest = 0;
  for (const { name = '', template, fromMs, untilMs, work } of replicas) {
    const who = hashText(template.service?.name ?? name);
    digest = hash32(digest, who, fromMs, untilMs, work?.ms ?? 0, work?.limitMs ?? 0);
  }
  for (const { node, fromMs, untilMs } of outages) digest = hash32(digest, hashText(node), fromMs, untilMs);
  return digest;
}

/** The first and the last time that a file mentions. */
export function extentMsOf(spans: Iterable<Span>): { firstMs: number; lastMs: number } {
  let firstMs = Infinity;
  let lastMs = -Infinity;
  for (const { fromMs, untilMs } of spans) {
    firstMs = Math.min(firstMs, fromMs);
    lastMs = Math.max(lastMs, untilMs === Infinity ? fromMs : untilMs);
  }
  return { firstMs, lastMs };
}

/** The share of the run that lies within the spans' extent. Undefined without spans. */
export function shareCovered(spans: Iterable<Span>, endMs: number): number | undefined {
  const { firstMs, lastMs } = extentMsOf(spans);
  if (firstMs === Infinity) return undefined;
  return Math.max(0, Math.min(lastMs, endMs) - Math.max(firstMs, 0)) / Math.max(1, endMs);
}
