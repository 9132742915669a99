// Grants for one namespace that reach further, although nobody asked for that.

import { runsPods, waysOut } from '../../../cluster/api/access/grant-reach.ts';
import { objectKey } from '../../../cluster/ids.ts';
import { isConfined, isUnconfinedGrant, personLabel } from '../../../cluster/objects/records/grants.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import type { Role, RoleBinding } from '../../../cluster/objects/types.ts';
import { get, list } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import type { Problem } from '../../peer/status.ts';

export function grantProblems(state: State): Problem[] {
  const local = list<RoleBinding>(state, resources.roleBindings);
  const all = [...local, ...list<RoleBinding>(state, resources.clusterRoleBindings)];
  return local.flatMap((binding): Problem[] => {
    const { namespace = '', labels } = binding.metadata,
      person = labels?.[personLabel];
    if (person === undefined || isUnconfinedGrant(binding)) return [];
    const role = get<Role>(state, objectKey(resources.clusterRoles, '', binding.roleRef.name)),
      home = get(state, objectKey(resources.namespaces, '', namespace));
    if (role === null || home === null) return [];
    const [way] = waysOut(role, namespace, all);
    if (way === undefined && (isConfined(home) || !runsPods(role))) return [];
    const command = `shoal access grant ${person}`;
    const fix = way === undefined ? `Run \`${command} --confine\`` : 'Grant another role or namespace';
    const message =
      `The grant of ${person} reaches beyond namespace ${namespace}: ${way ?? 'its pods are not confined'}. ` +
      `${fix}, or accept this with \`${command} --no-confine\`.`;
    return [{ reason: 'GrantNotConfined', subject: `grant/${namespace}/${person}`, namespace, message }];
  });
}
