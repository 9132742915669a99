// Validates a container's own restart policy and rules, in Kubernetes' wording.

import type { Container } from '../../../objects/types.ts';
import { notSupported, required, tooMany } from '../shared/validate.ts';
import type { Errors, Loose } from '../shared/validate.ts';

const policies = ['Always', 'Never', 'OnFailure'],
  actions = ['Restart', 'RestartAllContainers'],
  operators = ['In', 'NotIn'];
const rulesMax = 20,
  exitCodesMax = 255;

export function validateRestartRules(
  errors: Errors,
  { restartPolicy, restartPolicyRules: rules = [] }: Loose<Container>,
  path: string,
): void {
  const check = (at: string, value: string | undefined, supported: readonly string[]): void => {
    if (!supported.includes(value ?? '')) notSupported(errors, at, value ?? '', supported);
  };
  if (restartPolicy !== undefined) check(`${path}.restartPolicy`, restartPolicy, policies);
  else if (rules.length > 0)
    required(errors, `${path}.restartPolicy`, 'must specify restartPolicy when restart rules are used');
  if (rules.length > rulesMax) tooMany(errors, `${path}.restartPolicyRules`, rules.length, rulesMax);
  for (const [i, { action, exitCodes }] of rules.entries()) {
    const at = `${path}.restartPolicyRules[${i}]`,
      count = exitCodes?.values?.length ?? 0;
    check(`${at}.action`, action, actions);
    if (exitCodes === undefined) required(errors, `${at}.exitCodes`, 'must be specified');
    else check(`${at}.exitCodes.operator`, exitCodes.operator, operators);
    if (count > exitCodesMax) tooMany(errors, `${at}.exitCodes.values`, count, exitCodesMax);
  }
}
