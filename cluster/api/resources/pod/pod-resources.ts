// Defaults and validation of a pod's own requests and limits, in Kubernetes' wording.

import { compareQuantities, formatQuantity } from '../../../objects/quantity.ts';
import { containerTotals } from '../../../objects/quota/pods.ts';
import type { PodSpec } from '../../../objects/types.ts';
import { validateResources } from '../shared/containervalidate.ts';
import { canonicalList } from '../shared/resource-list.ts';
import { isEmpty } from '../shared/unsupported.ts';
import { forbidden, invalid, notSupported, sortedEntries } from '../shared/validate.ts';
import type { Errors, Loose } from '../shared/validate.ts';

type Spec = Loose<PodSpec>;

const isSupported = (name: string): boolean => name === 'cpu' || name === 'memory' || name.startsWith('hugepages-');

export function canonicalPodResources({ resources }: Spec): Pick<Spec, 'resources'> {
  if (resources === undefined) return {};
  const { limits, requests } = resources;
  return {
    resources: {
      ...resources,
      ...(limits && { limits: canonicalList(limits) }),
      ...(requests && { requests: canonicalList(requests) }),
    },
  };
}

/** A pod with limits requests what its containers do, or else its limits. The containers must have their defaults. */
export function withPodRequests(spec: Spec): Spec {
  const { resources } = spec;
  if (resources === undefined || isEmpty(resources.limits)) return spec;
  const summed = [...containerTotals(spec, 'requests')].filter(([name]) => name === 'cpu' || name === 'memory');
  const requests = {
    ...Object.fromEntries(sortedEntries(resources.limits).filter(([name]) => isSupported(name))),
    ...Object.fromEntries(summed.map(([name, amount]) => [name, formatQuantity(amount)])),
    ...resources.requests,
  };
  return { ...spec, resources: { ...resources, requests } };
}

export function validatePodResources(errors: Errors, spec: Spec, specPath: string): void {
  const { resources } = spec,
    path = `${specPath}.resources`;
  if (resources === undefined) return;
  if (!isEmpty((resources as { claims?: unknown }).claims))
    forbidden(errors, `${path}.claims`, 'claims may not be set for Resources at pod-level');
  for (const kind of ['limits', 'requests'] as const) {
    for (const [name] of sortedEntries(resources[kind])) {
      if (!isSupported(name)) notSupported(errors, `${path}.${kind}[${name}]`, name, ['cpu', 'hugepages-', 'memory']);
    }
  }
  validateResources(errors, { resources }, path);
  const exceeds = (amount: unknown, most: unknown): boolean =>
    most !== undefined && (compareQuantities(String(amount), String(most)) ?? 0) > 0;
  for (const [name, amount] of containerTotals(spec, 'requests')) {
    const request = resources.requests?.[name],
      total = formatQuantity(amount);
    if (!exceeds(total, request)) continue;
    invalid(
      errors,
      `${path}.requests[${name}]`,
      request,
      `must be greater than or equal to aggregate container requests of ${total}`,
    );
  }
  for (const [i, container] of (spec.containers ?? []).entries()) {
    for (const [name, limit] of sortedEntries(container.resources?.limits)) {
      if (!exceeds(limit, resources.limits?.[name])) continue;
      invalid(
        errors,
        `${path}.containers[${i}][${name}].limits`,
        limit,
        `must be less than or equal to pod limits of ${resources.limits?.[name]}`,
      );
    }
  }
}
