// Validates label selectors, with Kubernetes' messages.

import type { LabelSelector } from '../../../objects/types.ts';
import { labelKeyErrors, labelValueErrors, validateLabels } from './names.ts';
import { forbidden, invalid, invalidEach, required } from './validate.ts';
import type { Errors, Loose } from './validate.ts';

export function validateLabelSelector(errors: Errors, selector: Loose<LabelSelector>, path: string): void {
  validateLabels(errors, `${path}.matchLabels`, selector.matchLabels);
  for (const [i, expression] of (selector.matchExpressions ?? []).entries()) {
    const at = `${path}.matchExpressions[${i}]`;
    const { key = '', operator, values = [] } = expression;
    switch (operator) {
      case 'In':
      case 'NotIn':
        if (values.length > 0) break;
        required(errors, `${at}.values`, "must be specified when `operator` is 'In' or 'NotIn'");
        break;
      case 'Exists':
      case 'DoesNotExist':
        if (values.length === 0) break;
        forbidden(errors, `${at}.values`, "may not be specified when `operator` is 'Exists' or 'DoesNotExist'");
        break;
      default:
        invalid(errors, `${at}.operator`, operator ?? '', 'not a valid selector operator');
    }
    invalidEach(errors, `${at}.key`, key, labelKeyErrors(key));
    for (const [j, value] of values.entries()) {
      invalidEach(errors, `${at}.values[${j}]`, value, labelValueErrors(value));
    }
  }
}
