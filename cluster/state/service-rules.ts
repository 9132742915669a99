// What Services' rules take of a node's memory, in the kernel and in the peer. That grows with ports times endpoints, so
// the state's limit doesn't bound it. A node leaves out the largest Services until the rest fit.

import { budgetLimits, shareOf } from '../limits/budget.ts';
import type { Service } from '../objects/types.ts';
import { slicesOfService } from './service-slices.ts';
import type { State } from './state.ts';

export function ruleBytesOf(state: State, service: Service): number {
  const { ports = [], sessionAffinity } = service.spec;
  const pairs = slicesOfService(state, service).reduce(
    (sum, slice) => sum + (slice.endpoints?.length ?? 0) * Math.min(ports.length, slice.ports?.length ?? 0),
    0,
  );
  const { port, endpoint, stickyEndpoint } = budgetLimits.ruleBytes;
  return ports.length * port + pairs * (sessionAffinity === 'ClientIP' ? stickyEndpoint : endpoint);
}

/** The keys of the Services that a node with this budget leaves out, largest first. */
export function beyondRuleBudget(bytesByKey: ReadonlyMap<string, number>, budgetBytes: number): readonly string[] {
  let excess = bytesByKey.values().reduce((sum, bytes) => sum + bytes, 0) - shareOf('serviceRules', budgetBytes);
  if (excess <= 0) return [];
  const keys: string[] = [];
  for (const [key, bytes] of [...bytesByKey].toSorted((a, b) => b[1] - a[1] || (a[0] < b[0] ? 1 : -1))) {
    if (excess <= 0) break;
    keys.push(key);
    excess -= bytes;
  }
  return keys;
}
