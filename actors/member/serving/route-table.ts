// The table of Shoal's own routes. Each feature supplies its rows, and `npm run reference` documents them.

import { backupRoutes } from './backup-schedule.ts';
import { clusterRoutes } from './cluster-routes.ts';
import { credentialRoutes } from './credential-routes.ts';
import { drillRoutes } from './drills.ts';
import { membershipRoutes } from './membership-routes.ts';
import { memoryRoutes } from './memory.ts';
import { pointRoutes } from './points.ts';
import type { Route } from './route.ts';
import { protectionRoutes } from './protection-routes.ts';
import { siteRoutes } from './site-routes.ts';
import { volumeRoutes } from './volumes.ts';
import { roleRoutes } from './role-routes.ts';
import { choreRoutes } from './chore-routes.ts';
import { previewRoutes } from './preview-routes.ts';

/** The keys are the headings of the reference page. */
export const routesByFeature: Readonly<Record<string, readonly Route[]>> = {
  Cluster: clusterRoutes,
  Membership: [...membershipRoutes, ...roleRoutes],
  Chores: choreRoutes,
  Credentials: credentialRoutes,
  'Deployments and sites': [...siteRoutes, ...protectionRoutes],
  Previews: previewRoutes,
  Memory: memoryRoutes,
  Volumes: volumeRoutes,
  Backups: backupRoutes,
  Drills: drillRoutes,
  'Restore points': pointRoutes,
};

export const routeTable: readonly Route[] = Object.values(routesByFeature).flat();
