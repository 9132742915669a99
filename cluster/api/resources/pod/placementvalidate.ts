// Validates affinity, topology spread constraints and scheduling gates, with Kubernetes' messages.

import type {
  NodeAffinity,
  NodeSelector,
  NodeSelectorRequirement,
  NodeSelectorTerm,
  PodAffinity,
  PodAffinityTerm,
  TopologySpreadConstraint,
} from '../../../objects/placement-types.ts';
import type { PodSpec } from '../../../objects/types.ts';
import { labelKeyErrors, labelValueErrors, nameErrors } from '../shared/names.ts';
import { validateLabelSelector } from '../shared/selectorvalidate.ts';
import { duplicate, forbidden, invalid, invalidEach, notSupported, oneOf, required } from '../shared/validate.ts';
import type { Errors, Loose } from '../shared/validate.ts';

export const requiredField = 'requiredDuringSchedulingIgnoredDuringExecution';
const preferredField = 'preferredDuringSchedulingIgnoredDuringExecution';

export function validatePlacement(errors: Errors, spec: Loose<PodSpec>, path: string): void {
  const { affinity = {}, topologySpreadConstraints: constraints = [], schedulingGates = [] } = spec;
  validateNodeAffinity(errors, affinity.nodeAffinity ?? {}, `${path}.affinity.nodeAffinity`);
  for (const kind of ['podAffinity', 'podAntiAffinity'] as const) {
    validatePodAffinity(errors, affinity[kind] ?? {}, `${path}.affinity.${kind}`);
  }
  const pairs = constraints.map((each) => `{${each.topologyKey ?? ''}, ${each.whenUnsatisfiable ?? ''}}`);
  const lastIndex = new Map(pairs.map((pair, i) => [pair, i]));
  for (const [i, constraint] of constraints.entries()) {
    const at = `${path}.topologySpreadConstraints[${i}]`;
    validateSpread(errors, constraint, at);
    if (lastIndex.get(pairs[i] ?? '') !== i) duplicate(errors, `${at}.{topologyKey, whenUnsatisfiable}`, pairs[i]);
  }
  const gates = new Set<string>();
  for (const [i, { name = '' }] of schedulingGates.entries()) {
    invalidEach(errors, `${path}.schedulingGates[${i}]`, name, labelKeyErrors(name));
    if (gates.has(name)) duplicate(errors, `${path}.schedulingGates[${i}]`, name);
    gates.add(name);
  }
}

function validateNodeAffinity(errors: Errors, affinity: Loose<NodeAffinity>, path: string): void {
  const selector = affinity[requiredField];
  if (selector !== undefined) validateNodeSelector(errors, selector, `${path}.${requiredField}`);
  for (const [i, { weight, preference = {} }] of (affinity[preferredField] ?? []).entries()) {
    validateWeight(errors, weight, `${path}.${preferredField}[${i}].weight`);
    validateNodeTerm(errors, preference, `${path}.${preferredField}[${i}].preference`);
  }
}

function validateNodeSelector(errors: Errors, { nodeSelectorTerms = [] }: Loose<NodeSelector>, path: string): void {
  const at = `${path}.nodeSelectorTerms`;
  if (nodeSelectorTerms.length === 0) required(errors, at, 'must have at least one node selector term');
  for (const [i, term] of nodeSelectorTerms.entries()) validateNodeTerm(errors, term, `${at}[${i}]`);
}

function validateNodeTerm(errors: Errors, term: Loose<NodeSelectorTerm>, path: string): void {
  for (const [i, expression] of (term.matchExpressions ?? []).entries()) {
    validateNodeExpression(errors, expression, `${path}.matchExpressions[${i}]`);
  }
  for (const [i, { key = '', operator = '', values = [] }] of (term.matchFields ?? []).entries()) {
    const at = `${path}.matchFields[${i}]`;
    if (operator !== 'In' && operator !== 'NotIn') {
      invalid(errors, `${at}.operator`, operator, 'not a valid selector operator');
    } else if (values.length !== 1) {
      required(
        errors,
        `${at}.values`,
        "must be only one value when `operator` is 'In' or 'NotIn' for node field selector",
      );
    }
    if (key !== 'metadata.name') invalid(errors, `${at}.key`, key, 'not a valid field selector key');
    else values.forEach((name, j) => invalidEach(errors, `${at}.values[${j}]`, name, nameErrors(name, 'subdomain')));
  }
}

function validateNodeExpression(errors: Errors, expression: Loose<NodeSelectorRequirement>, path: string): void {
  const { key = '', operator = '', values = [] } = expression,
    at = `${path}.values`;
  if (operator === 'In' || operator === 'NotIn') {
    if (values.length === 0) required(errors, at, "must be specified when `operator` is 'In' or 'NotIn'");
  } else if (operator === 'Exists' || operator === 'DoesNotExist') {
    if (values.length > 0) forbidden(errors, at, "may not be specified when `operator` is 'Exists' or 'DoesNotExist'");
  } else if (operator === 'Gt' || operator === 'Lt') {
    if (values.length !== 1) required(errors, at, "must be specified single value when `operator` is 'Lt' or 'Gt'");
  } else invalid(errors, `${path}.operator`, operator, 'not a valid selector operator');
  invalidEach(errors, `${path}.key`, key, labelKeyErrors(key));
  values.forEach((value, i) => invalidEach(errors, `${at}[${i}]`, value, labelValueErrors(value)));
}

function validatePodAffinity(errors: Errors, affinity: Loose<PodAffinity>, path: string): void {
  for (const [i, term] of (affinity[requiredField] ?? []).entries()) {
    validatePodTerm(errors, term, `${path}.${requiredField}[${i}]`);
  }
  for (const [i, { weight, podAffinityTerm = {} }] of (affinity[preferredField] ?? []).entries()) {
    validateWeight(errors, weight, `${path}.${preferredField}[${i}].weight`);
    validatePodTerm(errors, podAffinityTerm, `${path}.${preferredField}[${i}].podAffinityTerm`);
  }
}

function validatePodTerm(errors: Errors, term: Loose<PodAffinityTerm>, path: string): void {
  const { topologyKey = '', namespaces = [], namespaceSelector = {} } = term;
  validatePodSelection(errors, term, path);
  validateLabelSelector(errors, namespaceSelector, `${path}.namespaceSelector`);
  for (const name of namespaces) invalidEach(errors, `${path}.namespace`, name, nameErrors(name, 'label'));
  if (topologyKey === '') required(errors, `${path}.topologyKey`, 'can not be empty');
  else invalidEach(errors, `${path}.topologyKey`, topologyKey, labelKeyErrors(topologyKey));
}

function validatePodSelection(errors: Errors, term: Loose<PodAffinityTerm>, path: string): void {
  validateLabelSelector(errors, term.labelSelector ?? {}, `${path}.labelSelector`);
  for (const field of ['matchLabelKeys', 'mismatchLabelKeys'] as const) {
    const keys = term[field] ?? [];
    if (keys.length > 0 && term.labelSelector === undefined) {
      forbidden(errors, `${path}.${field}`, 'must not be specified when labelSelector is not set');
    }
    keys.forEach((key, i) => invalidEach(errors, `${path}.${field}[${i}]`, key, labelKeyErrors(key)));
  }
  const mismatched = new Set(term.mismatchLabelKeys);
  for (const [i, key] of (term.matchLabelKeys ?? []).entries()) {
    if (!mismatched.has(key)) continue;
    invalid(errors, `${path}.matchLabelKeys[${i}]`, key, 'exists in both matchLabelKeys and mismatchLabelKeys');
  }
}

function validateSpread(errors: Errors, constraint: Loose<TopologySpreadConstraint>, path: string): void {
  const { maxSkew = 0, topologyKey = '', whenUnsatisfiable = '', minDomains } = constraint;
  if (maxSkew <= 0) invalid(errors, `${path}.maxSkew`, maxSkew, 'must be greater than zero');
  if (topologyKey === '') required(errors, `${path}.topologyKey`, 'can not be empty');
  const actions = ['DoNotSchedule', 'ScheduleAnyway'];
  if (!actions.includes(whenUnsatisfiable)) {
    notSupported(errors, `${path}.whenUnsatisfiable`, whenUnsatisfiable, actions);
  }
  if (minDomains !== undefined && minDomains <= 0) {
    invalid(errors, `${path}.minDomains`, minDomains, 'must be greater than zero');
  }
  if (minDomains !== undefined && whenUnsatisfiable !== 'DoNotSchedule') {
    invalid(
      errors,
      `${path}.minDomains`,
      minDomains,
      `can only use minDomains if whenUnsatisfiable=DoNotSchedule, not ${whenUnsatisfiable}`,
    );
  }
  for (const field of ['nodeAffinityPolicy', 'nodeTaintsPolicy'] as const) {
    if (constraint[field] !== undefined) oneOf(errors, `${path}.${field}`, constraint[field], ['Honor', 'Ignore']);
  }
  validatePodSelection(errors, constraint, path);
}

function validateWeight(errors: Errors, weight: number | undefined, path: string): void {
  const value = weight ?? 0;
  if (value < 1 || value > 100) invalid(errors, path, value, 'must be in the range 1-100');
}
