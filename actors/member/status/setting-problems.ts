// Network settings and requests for addresses that have no effect, as `shoal status` lists them.

import { networkConfigKey } from '../../../cluster/objects/network-config.ts';
import type { ConfigMap } from '../../../cluster/objects/types.ts';
import { networkSettingsName, settingErrorsIn } from '../../../cluster/state/network-settings.ts';
import { get } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import type { Problem } from '../../peer/status.ts';

export function settingProblems(state: State): Problem[] {
  const settings = get<ConfigMap>(state, networkConfigKey);
  return [...(settings === null ? [] : settingErrorsIn(state, settings))].map(([key, error]) => ({
    reason: 'BadSetting',
    subject: `setting/${key}`,
    message: `Edit ${networkSettingsName}: ${error}${error.endsWith('?') ? '' : '.'}`,
  }));
}
