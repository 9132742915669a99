// What keeps the restored copy of a project from acting as its original, or writing to it.

import { at, listAt, textAt, withAt, withoutAt } from '../../../../cluster/objects/fields.ts';

/** The project that a copy was restored from. */
export interface Original {
  readonly namespace: string;
  /** Its domains and published ports, as `addressesTakenBy` spells them. */
  readonly addresses: readonly string[];
  /** Its namespace has been deleted, so the copy may take its place. */
  readonly isGone?: boolean;
}

/** A backup holds neither a node's folders nor an export that a pod names itself, so a copy shares them with the original. */
export function withReadOnlyNodeFolders<T extends object>(workload: T): T {
  const folders = listAt(workload, `${podSpecPathOf(workload)}.volumes`)
    .filter((volume) => at(volume, 'hostPath') ?? at(volume, 'nfs'))
    .map((volume) => textAt(volume, 'name'));
  return withEachInContainers(workload, 'volumeMounts', (mount) =>
    folders.includes(textAt(mount, 'name')) ? { ...mount, readOnly: true } : mount,
  );
}

/** No NetworkPolicy holds on the host's network, and a node's ports are the original's addresses. */
export function offHostNetwork<T extends object>(workload: T): T {
  const path = `${podSpecPathOf(workload)}.hostNetwork`;
  const inner = at(workload, path) === true ? withoutAt(workload, path) : workload;
  return withEachInContainers(inner, 'ports', (port) => withoutAt(withoutAt(port, 'hostPort'), 'hostIP'));
}

function podSpecPathOf(workload: object): string {
  if (at(workload, 'kind') === 'Pod') return 'spec';
  return at(workload, 'kind') === 'CronJob' ? 'spec.jobTemplate.spec.template.spec' : 'spec.template.spec';
}

/** Changes each item of this list in all containers that have it. */
function withEachInContainers<T extends object>(workload: T, list: string, change: (item: object) => object): T {
  const changed = (container: object): object =>
    at(container, list) === undefined
      ? container
      : withAt(container, list, (listAt(container, list) as object[]).map(change));
  let result = workload;
  for (const key of ['initContainers', 'containers']) {
    const path = `${podSpecPathOf(workload)}.${key}`;
    if (at(workload, path) !== undefined)
      result = withAt(result, path, (listAt(workload, path) as object[]).map(changed));
  }
  return result;
}
