// Names that have left this module.

import type { ControllerDefinition } from '../../../../../../../actors/leader/controllers/controller.ts';
import { createDaemonSetController } from '../../../../../../../actors/leader/controllers/daemonset/controller.ts';

/** It remembers nothing, so it works on any state. */
export const daemonSetController: ControllerDefinition = {
  ...createDaemonSetController(),
  reconcile: (state, key, context) => createDaemonSetController().reconcile(state, key, context),
};
