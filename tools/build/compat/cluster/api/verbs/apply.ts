// Release 0.2.0's forms, which do all their passes at once.

import * as now from '../../../../../../cluster/api/verbs/apply.ts';
import { finish } from '../../../../../../cluster/protocol/computations.ts';
import type { AtOnce } from '../../../../../../cluster/protocol/passes.ts';

export const applied: AtOnce<typeof now.applied> = (...given) => finish(now.applied(...given));
export const applyObject: AtOnce<typeof now.applyObject> = (...given) => finish(now.applyObject(...given));
export const readConfiguration: AtOnce<typeof now.readConfiguration> = (...given) =>
  finish(now.readConfiguration(...given));
