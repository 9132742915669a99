// Release 0.2.0's forms, which do all their passes at once.

import * as now from '../../../../../../cluster/api/verbs/update.ts';
import { finish } from '../../../../../../cluster/protocol/computations.ts';
import type { AtOnce } from '../../../../../../cluster/protocol/passes.ts';

export const patchObject: AtOnce<typeof now.patchObject> = (...given) => finish(now.patchObject(...given));
export const replaceObject: AtOnce<typeof now.replaceObject> = (...given) => finish(now.replaceObject(...given));
export const updateObject: AtOnce<typeof now.updateObject> = (...given) => finish(now.updateObject(...given));
