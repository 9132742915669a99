// Rewrites pods' priorities and resource requests as a study's policy specifies. A request can be set from the pod's
// usage before the run, as a vertical autoscaler would do.

import { memoize } from '../../../cluster/memoize.ts';
import type { PolicySpec } from '../model/schema.ts';
import type { Template } from '../model/types.ts';
import { requested, steady, usedResources, valuesBetween } from '../model/use.ts';
import type { Resource } from '../model/use.ts';

type Sizing = NonNullable<PolicySpec['requests']>;

/** Returns a function that rewrites replicas. Those that shared a template still do, also across its calls. */
export function redeclarer({
  requests,
  priorities = true,
}: PolicySpec): <T extends { readonly template: Template }>(replicas: readonly T[]) => readonly T[] {
  if (requests === undefined && priorities) return (replicas) => replicas;
  const changed = memoize((template: Template): Template => {
    const sized = requests === undefined ? template : resized(template, requests);
    return priorities ? sized : { ...sized, spec: { ...sized.spec, priority: 0 } };
  });
  return (replicas) => replicas.map((replica) => ({ ...replica, template: changed(replica.template) }));
}

function resized(template: Template, sizing: Sizing): Template {
  const use = { ...template.use };
  let { containers } = template.spec;
  for (const resource of usedResources) {
    const declared = requested(template.spec, resource);
    const size = Math.round(sizeOf(template, resource, sizing));
    if (size === declared) continue;
    use[resource] ??= steady(declared);
    const quantity = resource === 'cpu' ? `${size}m` : `${size}`;
    containers = containers.map((container, at) => {
      const requests = { ...container.resources?.requests, [resource]: at === 0 ? quantity : '0' };
      return { ...container, resources: { ...container.resources, requests } };
    });
  }
  return { ...template, use, spec: { ...template.spec, containers } };
}

function sizeOf({ spec, use }: Template, resource: Resource, sizing: Sizing): number {
  const declared = requested(spec, resource);
  const rule = sizing[resource];
  if (typeof rule === 'number') return declared * rule;
  const series = use?.[resource];
  if (series === undefined) return declared;
  const past = valuesBetween(series, -Infinity, 0).sort((a, b) => a - b);
  const learned = (past[Math.ceil((past.length * sizing.percentile) / 100) - 1] ?? 0) * (1 + sizing.margin);
  return declared === 0 ? learned : Math.min(declared, learned);
}
