// Expressions are now evaluated in slices.

import type { Fault, Value } from '../../../../../../cluster/api/cel/values.ts';
import { evaluation } from '../../../../../../cluster/api/policy/expressions.ts';
import { finish } from '../../../../../../cluster/protocol/computations.ts';

export const evaluated = (...given: Parameters<typeof evaluation>): Value | Fault | 'out of budget' =>
  finish(evaluation(...given));
