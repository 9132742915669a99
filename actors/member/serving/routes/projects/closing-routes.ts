// The routes by which a deployment closes its project. Whoever may deploy can't write the Namespace, where the record is.

import { sameContent } from '../../../../../cluster/canonical.ts';
import { neededLevel } from '../../../../../cluster/features.ts';
import { closedLabel, closedToIncoming } from '../../../../../cluster/objects/network/closed-namespace.ts';
import {
  membersOf,
  parseMembers,
  sharedNetworksMax,
  withMembers,
} from '../../../../../cluster/objects/network/shared-networks.ts';
import { resources, updateOp } from '../../../../../cluster/objects/objects.ts';
import { failure } from '../../../../../cluster/protocol/status.ts';
import { routesShutOutBy } from '../../../../../cluster/state/ingress/cross-routes.ts';
import { supports } from '../../../../../cluster/state/level.ts';
import { isDueToClose } from '../../../../../cluster/state/network/closed-namespaces.ts';
import { canAnyIsolate } from '../../../../../cluster/state/network/isolation.ts';
import { deployFactsPath } from '../../../../../cluster/state/projects/deploy-facts.ts';
import type { Isolation, Neighbours } from '../../../../../cluster/state/projects/deploy-facts.ts';
import { namespaceNamed } from '../../../../../cluster/state/projects/previews.ts';
import { list } from '../../../../../cluster/state/query.ts';
import type { State } from '../../../../../cluster/state/state.ts';
import { findMentions, hasNeighbours } from '../../../status/network/neighbours.ts';
import { may, usersWho } from '../callers.ts';
import { json } from '../decisions.ts';
import type { Decision } from '../decisions.ts';
import { deciding, reading } from '../route.ts';
import type { Route, RouteCall } from '../route.ts';

const deployers = usersWho('Whoever may create services', ({ state, request, params }) =>
  may(state, request.user, 'create', 'services', params.namespace),
);

export const closingRoutes: readonly Route[] = [
  {
    method: 'GET',
    path: `${deployFactsPath}/{namespace}/neighbours`,
    callers: deployers,
    summary: "Lists the namespaces whose settings mention an open project's services.",
    handle: reading((call) => json(neighboursFor(call))),
  },
  {
    method: 'PUT',
    path: `${deployFactsPath}/{namespace}/networks`,
    callers: deployers,
    summary: 'Records the `members` of the networks that the project shares. With `close`, it also closes the project.',
    handle: deciding(recordNetworks),
  },
];

export function isolationOf(state: State, namespace: string): Isolation | undefined {
  if (!supports(state, 'closed-projects')) return undefined;
  return {
    isDue: isDueToClose(state, namespace),
    isInUse: list(state, resources.services, namespace).length > 0,
    hasNeighbours: hasNeighbours(state, namespace),
    isEnforced: canAnyIsolate(state),
    members: membersOf(namespaceNamed(state, namespace)),
    routeGrants: routeGrantsOf(state, namespace),
  };
}

function routeGrantsOf(state: State, name: string): string[] {
  const namespace = namespaceNamed(state, name);
  if (namespace === null || !isDueToClose(state, name)) return [];
  const labels = { ...namespace.metadata.labels, [closedLabel]: closedToIncoming };
  const routes = routesShutOutBy(state, { ...namespace, metadata: { ...namespace.metadata, labels } });
  return [...new Set(routes.map(({ grant }) => grant.metadata.name))];
}

/** It names only those namespaces whose Secrets the caller could search without help. */
function neighboursFor({ core: { state }, request, params: { namespace } }: RouteCall): Neighbours {
  if (!isDueToClose(state, namespace)) return { mentions: [], unnamedCount: 0, isComplete: true };
  const { mentions, isComplete } = findMentions(state, namespace);
  const named = mentions.filter((each) => may(state, request.user, 'list', 'secrets', each.namespace));
  return { mentions: named, unnamedCount: mentions.length - named.length, isComplete };
}

function recordNetworks(state: State, { body, params: { namespace: name } }: RouteCall): Decision {
  if (!supports(state, 'closed-projects'))
    return { response: failure(409, 'Conflict', `closing a project needs ${neededLevel('closed-projects')}`) };
  const namespace = namespaceNamed(state, name);
  if (namespace === null) return { response: failure(404, 'NotFound', `namespaces "${name}" not found`) };
  const members = parseMembers(body?.['members']);
  if (members === null) {
    const message = `members must list services and their networks by DNS labels, with at most ${sharedNetworksMax} shared networks`;
    return { response: failure(400, 'BadRequest', message) };
  }
  const { metadata } = withMembers(namespace, members);
  const closes = body?.['close'] === true && isDueToClose(state, name);
  const labels = { ...metadata.labels, ...(closes && { [closedLabel]: closedToIncoming }) };
  const next = { ...namespace, metadata: { ...metadata, labels } };
  return {
    ops: sameContent(next, namespace) ? [] : [updateOp(resources.namespaces, namespace, next)],
    response: json({}),
  };
}
