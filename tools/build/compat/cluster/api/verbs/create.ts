// Release 0.2.0's forms, which do all their passes at once.

import * as now from '../../../../../../cluster/api/verbs/create.ts';
import { finish } from '../../../../../../cluster/protocol/computations.ts';
import type { AtOnce } from '../../../../../../cluster/protocol/passes.ts';

export const createDecoded: AtOnce<typeof now.createDecoded> = (...given) => finish(now.createDecoded(...given));
export const createObject: AtOnce<typeof now.createObject> = (...given) => finish(now.createObject(...given));
