// Whom the boundary of a closed project or a preview lets through.

import type { PolicyPeer } from '../kinds/network-policy.ts';
import { ingressNames } from './ingress.ts';

/** A namespace's own pods with the ingress, and every IPv4 address outside the `closedRanges`. */
export function boundaryPeers(closedRanges: readonly string[]): Record<'inside' | 'outside', PolicyPeer[]> {
  const ingress = { matchLabels: { 'kubernetes.io/metadata.name': ingressNames.namespace } };
  return {
    inside: [{ podSelector: {} }, { namespaceSelector: ingress }],
    outside: [{ ipBlock: { cidr: '0.0.0.0/0', except: [...new Set(closedRanges)] } }],
  };
}
