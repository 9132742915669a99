// A pod's quality-of-service class.

import { parseQuantity } from '../quantity.ts';
import type { PodSpec, ResourceList } from '../types.ts';
import type { Loose } from '../values/json.ts';
import { hasPodResources } from './pod-resources.ts';

/** Source: Kubernetes, "Pod Quality of Service Classes". Only cpu and memory count. */
export function qosClass(spec: Loose<PodSpec>): 'Guaranteed' | 'Burstable' | 'BestEffort' {
  const containers = hasPodResources(spec) ? [spec] : [...(spec.initContainers ?? []), ...(spec.containers ?? [])];
  let any = false,
    guaranteed = true;
  for (const { resources } of containers) {
    for (const name of ['cpu', 'memory']) {
      const request = amount(resources?.requests, name),
        limit = amount(resources?.limits, name);
      if (request > 0n || limit > 0n) any = true;
      const differs = resources?.requests?.[name] !== undefined && request !== limit;
      if (limit === 0n || differs) guaranteed = false;
    }
  }
  if (!any) return 'BestEffort';
  return guaranteed ? 'Guaranteed' : 'Burstable';
}

function amount(list: Loose<ResourceList> | undefined, name: string): bigint {
  return parseQuantity(String(list?.[name] ?? '0'))?.nano ?? 0n;
}
