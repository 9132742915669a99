// The routes of a project's protection. The holder of a grant can neither write a Namespace nor list volumes.

import { withAt } from '../../../../../cluster/objects/fields.ts';
import { keptVolumesPath } from '../../../../../cluster/objects/kinds/kept-volumes.ts';
import { resources, updateOp } from '../../../../../cluster/objects/objects.ts';
import {
  keepPreviewAnnotation,
  protectedAnnotation,
  protectionPath,
  protectorOf,
} from '../../../../../cluster/objects/records/projects/protection.ts';
import type { Protector } from '../../../../../cluster/objects/records/projects/protection.ts';
import { failure } from '../../../../../cluster/protocol/status.ts';
import { namespaceNamed } from '../../../../../cluster/state/projects/previews.ts';
import { keptVolumesIn } from '../../../../../cluster/state/projects/protection.ts';
import type { State } from '../../../../../cluster/state/state.ts';
import { isAdministrator, may, usersWho, whoMayList } from '../callers.ts';
import { json } from '../decisions.ts';
import type { Decision } from '../decisions.ts';
import { deciding, reading } from '../route.ts';
import type { Route, RouteCall } from '../route.ts';

const deployers = usersWho('Whoever may patch configmaps', ({ state, request, params }) =>
  may(state, request.user, 'patch', 'configmaps', params.namespace),
);

export const protectionRoutes: readonly Route[] = [
  {
    method: 'PUT',
    path: `${protectionPath}/{namespace}`,
    callers: deployers,
    summary: 'Protects a project.',
    handle: deciding(mark),
  },
  {
    method: 'DELETE',
    path: `${protectionPath}/{namespace}`,
    callers: deployers,
    summary: "Ends a project's protection. Only an administrator can end an administrator's.",
    handle: deciding(mark),
  },
  {
    method: 'GET',
    path: `${keptVolumesPath}/{namespace}`,
    callers: whoMayList('persistentvolumeclaims'),
    summary: "Lists the volumes that are kept of a namespace's deleted claims.",
    handle: reading(({ core, params }) => json({ items: keptVolumesIn(core.state, params.namespace) })),
  },
];

function mark(state: State, { request: { method, user }, params: { namespace: name } }: RouteCall): Decision {
  const namespace = namespaceNamed(state, name);
  if (namespace === null) return { response: failure(404, 'NotFound', `namespaces "${name}" not found`) };
  const mayChangeNamespace = isAdministrator(user) || may(state, user, 'update', 'namespaces', name);
  const caller: Protector = mayChangeNamespace ? 'administrator' : 'holder';
  const present = protectorOf(namespace);
  const isOutranked = present === 'administrator' && caller === 'holder';
  if (isOutranked && method === 'DELETE')
    return { response: failure(403, 'Forbidden', `an administrator has protected ${name}, so only one can end that`) };
  const protector = method === 'PUT' ? caller : null;
  if (isOutranked || protector === present) return { response: json({ protector: present }) };
  const { [protectedAnnotation]: _, [keepPreviewAnnotation]: _older, ...others } = namespace.metadata.annotations ?? {};
  const annotations = protector === null ? others : { ...others, [protectedAnnotation]: protector };
  return {
    ops: [updateOp(resources.namespaces, namespace, withAt(namespace, 'metadata.annotations', annotations))],
    response: json({ protector }),
  };
}
