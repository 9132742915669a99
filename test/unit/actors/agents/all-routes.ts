// The routes of all Services at once. The proxy itself makes them one Service at a time.

import { routesOf } from '../../../../actors/agents/service/routes.ts';
import { keyOf, resources } from '../../../../cluster/objects/objects.ts';
import { list } from '../../../../cluster/state/query.ts';

export const routesFor = (state, from) =>
  list(state, resources.services).flatMap((service) => routesOf(state, keyOf(resources.services, service), from));
