// Release 0.2.0's forms, which do all their passes at once.

import * as now from '../../../../../../cluster/api/apply/lastapplied.ts';
import { finish } from '../../../../../../cluster/protocol/computations.ts';
import type { AtOnce } from '../../../../../../cluster/protocol/passes.ts';

export const applyAsKubectl: AtOnce<typeof now.applyAsKubectl> = (...given) => finish(now.applyAsKubectl(...given));
