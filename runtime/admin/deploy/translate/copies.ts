// What keeps the restored copy of a project from acting as its original, or writing to it.

import { at, listAt, textAt, withAt } from '../../../../cluster/objects/fields.ts';

/** The project that a copy was restored from. */
export interface Original {
  readonly namespace: string;
  /** Its domains and published ports, as `addressesTakenBy` spells them. */
  readonly addresses: readonly string[];
  /** Its namespace has been deleted, so the copy may take its place. */
  readonly isGone?: boolean;
}

/** A backup doesn't hold a node's folders, so a copy shares them with the original. */
export function withReadOnlyNodeFolders<T extends object>(workload: T): T {
  const path = at(workload, 'kind') === 'CronJob' ? 'spec.jobTemplate.spec.template.spec' : 'spec.template.spec';
  const spec = at(workload, path);
  const folders = listAt(spec, 'volumes').flatMap((volume) => (at(volume, 'hostPath') ? textAt(volume, 'name') : []));
  if (folders.length === 0) return workload;
  const containers = listAt(spec, 'containers').map((container) => ({
    ...(container as object),
    volumeMounts: listAt(container, 'volumeMounts').map((mount) =>
      folders.includes(textAt(mount, 'name')) ? { ...(mount as object), readOnly: true } : mount,
    ),
  }));
  return withAt(workload, `${path}.containers`, containers);
}
