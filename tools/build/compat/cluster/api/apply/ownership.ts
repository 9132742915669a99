// Release 0.2.0's forms, which do all their passes at once.

import * as now from '../../../../../../cluster/api/apply/ownership.ts';
import { finish } from '../../../../../../cluster/protocol/computations.ts';
import type { AtOnce } from '../../../../../../cluster/protocol/passes.ts';

export const apply: AtOnce<typeof now.apply> = (...given) => finish(now.apply(...given));
