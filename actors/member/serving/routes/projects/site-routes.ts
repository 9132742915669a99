// The routes that `shoal deploy` and `shoal ingress` read: what the cluster offers, its domains, and their pages.

import { domainsPath } from '../../../../../cluster/objects/network/domain.ts';
import { sharedGuardsOf } from '../../../../core/site-options.ts';
import { pagesPath } from '../../../../../cluster/objects/network/site.ts';
import { routedDomainsOf } from '../../../../../cluster/state/ingress/domain-owners.ts';
import { deployFactsOf, deployFactsPath } from '../../../../../cluster/state/projects/deploy-facts.ts';
import { sizeLimitsOf } from '../../../../../cluster/state/projects/size-limits.ts';
import { may, whoMayList } from '../callers.ts';
import { statusFor } from '../cluster/observers.ts';
import { isolationOf } from './closing-routes.ts';
import { json } from '../decisions.ts';
import { reading } from '../route.ts';
import type { Route } from '../route.ts';
import { scheduleHold } from '../../../../../cluster/state/backups/schedule-hold.ts';

const listDomains = reading(({ core, hooks, request, params: { namespace } }) => {
  const { domains = [] } = statusFor(core.state, request.user, hooks.status());
  return json({ items: domains.filter(({ namespaces }) => namespace === '' || namespaces.includes(namespace)) });
});

export const siteRoutes: readonly Route[] = [
  {
    method: 'GET',
    path: `${deployFactsPath}/{namespace}`,
    callers: whoMayList('services'),
    summary: 'Returns what a deployment needs to know about the cluster, such as its feature level.',
    handle: reading(({ core, params, request }) =>
      json({
        ...deployFactsOf(core.state, params.namespace),
        // The API itself refuses other users a foreign domain.
        routedDomains: may(core.state, request.user, 'create', 'ingresses')
          ? routedDomainsOf(core.state, params.namespace)
          : undefined,
        sizeLimits: sizeLimitsOf(core.state, params.namespace),
        sharedMiddlewares: sharedGuardsOf(core.state),
        user: request.user?.name,
        isolation: isolationOf(core.state, params.namespace),
        scheduleHold: scheduleHold(core.state, params.namespace, core.ports.clock.wallMs()) ?? undefined,
      }),
    ),
  },
  {
    method: 'GET',
    path: domainsPath,
    callers: whoMayList('ingresses'),
    summary: 'Lists all domains, with their state.',
    readsStatus: true,
    handle: listDomains,
  },
  {
    method: 'GET',
    path: `${domainsPath}/{namespace}`,
    callers: whoMayList('ingresses'),
    summary: "Lists a namespace's domains.",
    readsStatus: true,
    handle: listDomains,
  },
  {
    method: 'GET',
    path: `${pagesPath}/{namespace}/{name}`,
    callers: whoMayList('ingresses'),
    summary: 'Requests the page of the site with this host name through the ingress, and returns its status.',
    handle: ({ core, hooks, pages, params, respond }) =>
      hooks.fresh(() => pages(core.state, params.namespace, params.name, respond)),
  },
];
