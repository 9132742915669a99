// Scheduling gates hold a pod back from the scheduler. Gates can only be removed, and while one remains the pod's
// choice of nodes may be narrowed. Source: Kubernetes, "Pod Scheduling Readiness".

import type { PodSpec, PodStatus } from '../../../objects/types.ts';
import { validateLabels } from '../shared/names.ts';
import { requiredField, validatePlacement } from './placementvalidate.ts';
import { forbidden, invalid, sameJson } from '../shared/validate.ts';
import type { Errors, Loose } from '../shared/validate.ts';

type Spec = Loose<PodSpec>;

export const isGated = (spec: Spec | undefined): boolean => (spec?.schedulingGates ?? []).length > 0;

/** What a new pod's status says about its gates. */
export function gatedStatus(spec: Spec | undefined): PodStatus {
  if (!isGated(spec)) return {};
  const message = 'Scheduling is blocked due to non-empty scheduling gates';
  return { conditions: [{ type: 'PodScheduled', status: 'False', reason: 'SchedulingGated', message }] };
}

/** Validates the changes that gates allow. Returns the spec without them, for the check of immutable fields. */
export function validateGatedUpdate(errors: Errors, spec: Spec, old: Spec): Spec {
  const known = new Set(old.schedulingGates?.map(({ name }) => name));
  for (const [i, { name }] of (spec.schedulingGates ?? []).entries()) {
    if (known.has(name)) continue;
    forbidden(
      errors,
      `spec.schedulingGates[${i}].name`,
      `only deletion is allowed, but found new scheduling gate '${name ?? ''}'`,
    );
  }
  const { schedulingGates, nodeSelector } = old;
  if (!isGated(old)) return { ...spec, schedulingGates };
  validatePlacement(errors, spec, 'spec');
  validateLabels(errors, 'spec.nodeSelector', spec.nodeSelector);
  if (Object.entries(nodeSelector ?? {}).some(([key, value]) => spec.nodeSelector?.[key] !== value)) {
    invalid(
      errors,
      'spec.nodeSelector',
      spec.nodeSelector ?? null,
      'only additions to spec.nodeSelector are allowed (no mutations or deletions)',
    );
  }
  validateNarrowedAffinity(errors, spec, old);
  const samePodAffinity =
    sameJson(spec.affinity?.podAffinity, old.affinity?.podAffinity) &&
    sameJson(spec.affinity?.podAntiAffinity, old.affinity?.podAntiAffinity);
  return { ...spec, schedulingGates, nodeSelector, affinity: samePodAffinity ? old.affinity : spec.affinity };
}

function validateNarrowedAffinity(errors: Errors, spec: Spec, old: Spec): void {
  const [terms = [], before = []] = [spec, old].map(
    ({ affinity }) => affinity?.nodeAffinity?.[requiredField]?.nodeSelectorTerms,
  );
  if (before.length === 0) return;
  const path = `spec.affinity.nodeAffinity.${requiredField}.nodeSelectorTerms`;
  if (terms.length !== before.length) {
    invalid(errors, path, terms, 'no additions/deletions to non-empty NodeSelectorTerms list are allowed');
    return;
  }
  for (const [i, term] of terms.entries()) {
    const { matchExpressions = [], matchFields = [] } = before[i] ?? {};
    // An empty term matches no node, so adding to it would widen the choice.
    const narrowed =
      matchExpressions.length + matchFields.length === 0
        ? sameJson(term, before[i])
        : startsWith(term.matchExpressions, matchExpressions) && startsWith(term.matchFields, matchFields);
    if (!narrowed) invalid(errors, `${path}[${i}]`, term, 'only additions are allowed (no mutations or deletions)');
  }
}

const startsWith = (list: readonly unknown[] | undefined, prefix: readonly unknown[]): boolean =>
  prefix.every((item, i) => sameJson(item, list?.[i]));
