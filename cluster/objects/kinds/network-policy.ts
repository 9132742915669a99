// The NetworkPolicy kind of networking.k8s.io/v1, after defaulting.

import { resourceName } from '../../ids.ts';
import type { KubeObject, LabelSelector } from '../types.ts';
import { shoalKey } from '../keys.ts';

export const networkPolicies = resourceName('networking.k8s.io/networkpolicies');

/** Makes a policy a boundary, which only narrows what others allow. Only an administrator may write a preview's. */
export const boundaryLabel = shoalKey('boundary');

/** Which kind of boundary a NetworkPolicy draws. Null for an ordinary policy. */
export function boundaryOf({ metadata }: KubeObject): 'project' | 'preview' | 'namespace' | null {
  const layer = metadata.labels?.[boundaryLabel];
  return layer === 'project' || layer === 'preview' || layer === 'namespace' ? layer : null;
}

export type PolicyType = 'Ingress' | 'Egress';

export interface NetworkPolicy extends KubeObject {
  readonly spec?: {
    readonly podSelector?: LabelSelector;
    readonly policyTypes?: readonly PolicyType[];
    readonly ingress?: readonly PolicyRule[];
    readonly egress?: readonly PolicyRule[];
  };
}

export interface PolicyRule {
  readonly from?: readonly PolicyPeer[];
  readonly to?: readonly PolicyPeer[];
  readonly ports?: readonly PolicyPort[];
}

export interface PolicyPeer {
  readonly podSelector?: LabelSelector;
  readonly namespaceSelector?: LabelSelector;
  readonly ipBlock?: { readonly cidr: string; readonly except?: readonly string[] };
}

export interface PolicyPort {
  readonly protocol?: 'TCP' | 'UDP' | 'SCTP';
  readonly port?: number | string;
  readonly endPort?: number;
}
