// Conditions are now checked in slices.

import { checkingConditions } from '../../../../../../cluster/api/admission/policies.ts';
import { finish } from '../../../../../../cluster/protocol/computations.ts';

export const conditionsHold = (...given: Parameters<typeof checkingConditions>): boolean | string =>
  finish(checkingConditions(...given));
