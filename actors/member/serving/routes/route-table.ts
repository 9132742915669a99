// The table of Shoal's own routes. Each feature supplies its rows, and `npm run reference` documents them.

import { backupRoutes } from './backups/backup-schedule.ts';
import { clusterRoutes } from './cluster/cluster-routes.ts';
import { closingRoutes } from './projects/closing-routes.ts';
import { credentialRoutes } from './cluster/credential-routes.ts';
import { drillRoutes } from './backups/drills.ts';
import { gpuRoutes } from './cluster/gpu-routes.ts';
import { membershipRoutes } from './cluster/membership-routes.ts';
import { memoryRoutes } from './projects/memory.ts';
import { pointRoutes } from './backups/points.ts';
import type { Route } from './route.ts';
import { siteRoutes } from './projects/site-routes.ts';
import { volumeRoutes } from './volumes/volumes.ts';
import { roleRoutes } from './cluster/role-routes.ts';
import { choreRoutes } from './cluster/chore-routes.ts';
import { previewRoutes } from './projects/preview-routes.ts';

/** The keys are the headings of the reference page. */
export const routesByFeature: Readonly<Record<string, readonly Route[]>> = {
  Cluster: clusterRoutes,
  Membership: [...membershipRoutes, ...roleRoutes],
  Chores: choreRoutes,
  Credentials: credentialRoutes,
  'Deployments and sites': [...siteRoutes, ...closingRoutes],
  Previews: previewRoutes,
  Memory: memoryRoutes,
  GPUs: gpuRoutes,
  Volumes: volumeRoutes,
  Backups: backupRoutes,
  Drills: drillRoutes,
  'Restore points': pointRoutes,
};

export const routeTable: readonly Route[] = Object.values(routesByFeature).flat();
