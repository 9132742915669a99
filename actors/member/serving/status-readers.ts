// Which requests read the peer's status. A large cluster's takes several events to build, so they wait for it.

import { pathSegments } from '../../../cluster/api/model/path.ts';
import type { ApiRequest } from '../../../cluster/protocol/request.ts';
import { dashboardRoutes } from './dashboard/route-table.ts';
import { routeTable } from './routes/route-table.ts';
import { findRoute, routesPrefix } from './routes/route.ts';
import type { Route } from './routes/route.ts';

const readers: readonly Route<never>[] = [...routeTable, ...dashboardRoutes].filter((route) => route.readsStatus);

export function readsStatus(request: Pick<ApiRequest, 'method' | 'path'>): boolean {
  if (request.path.startsWith(routesPrefix)) return findRoute(readers, request) !== null;
  return pathSegments(request.path)?.join('/') === 'metrics';
}
