// Names that have left this module.

import type { ControllerDefinition } from '../../../../../../actors/leader/controllers/controller.ts';
import { countQuota, createQuotaController } from '../../../../../../actors/leader/controllers/quota.ts';

/** It remembers nothing, so it works on any state. */
export const quotaController: ControllerDefinition = { ...createQuotaController(), reconcile: countQuota };
