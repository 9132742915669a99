// Lists a project's kept volumes, because the holder of a grant can't list PersistentVolumes.

import { keptVolumesPath } from '../../../../../cluster/objects/kinds/kept-volumes.ts';
import { keptVolumesIn } from '../../../../../cluster/state/projects/protection.ts';
import { whoMayList } from '../callers.ts';
import { json } from '../decisions.ts';
import { reading } from '../route.ts';
import type { Route } from '../route.ts';

export const keptVolumeRoutes: readonly Route[] = [
  {
    method: 'GET',
    path: `${keptVolumesPath}/{namespace}`,
    callers: whoMayList('persistentvolumeclaims'),
    summary: "Lists the volumes that are kept of a namespace's deleted claims.",
    handle: reading(({ core, params }) => json({ items: keptVolumesIn(core.state, params.namespace) })),
  },
];
