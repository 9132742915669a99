// What keeps the restored copy of a project from acting as its original, or writing to it.

import { at, fieldsOf, listAt, textAt, withAt, withoutAt } from '../../../../cluster/objects/fields.ts';

/** The project that a copy was restored from. */
export interface Original {
  readonly namespace: string;
  /** Its domains and published ports, as `addressesTakenBy` spells them. */
  readonly addresses: readonly string[];
  /** Its namespace has been deleted, so the copy may take its place. */
  readonly isGone?: boolean;
}

/** The workload, without what it would share with the original's on a node. */
export const apartOnNode = <T extends object>(workload: T): T => offHostNetwork(withReadOnlyNodeFolders(workload));

/** A backup holds neither a node's folders nor an export that a pod names itself, so a copy shares them with the original. */
function withReadOnlyNodeFolders<T extends object>(workload: T): T {
  const folders = listAt(workload, `${podSpecPathOf(workload)}.volumes`)
    .filter((volume) => at(volume, 'hostPath') ?? at(volume, 'nfs'))
    .map((volume) => textAt(volume, 'name'));
  return withEachInContainers(workload, 'volumeMounts', (mount) =>
    folders.includes(textAt(mount, 'name')) ? { ...mount, readOnly: true } : mount,
  );
}

/** No NetworkPolicy holds on the host's network, and a node's ports are the original's addresses. */
function offHostNetwork<T extends object>(workload: T): T {
  const path = `${podSpecPathOf(workload)}.hostNetwork`;
  const inner = at(workload, path) === true ? withoutAt(workload, path) : workload;
  return withEachInContainers(inner, 'ports', (port) => withoutAt(withoutAt(port, 'hostPort'), 'hostIP'));
}

const nameLabel = 'kubernetes.io/metadata.name';

/** A NetworkPolicy that names its own namespace would, in a copy, take the copy's pods for strangers. */
export function withNamespaceRenamed<T extends object>(policy: T, source: string, target: string): T {
  if (at(policy, 'kind') !== 'NetworkPolicy') return policy;
  const renamed = (name: unknown): unknown => (name === source ? target : name);
  function inPeer(peer: object): object {
    const path = 'namespaceSelector.matchLabels';
    const labels = fieldsOf(at(peer, path));
    const labelled = labels[nameLabel] === source ? withAt(peer, path, { ...labels, [nameLabel]: target }) : peer;
    return withEach(labelled, 'namespaceSelector.matchExpressions', (each) =>
      at(each, 'key') === nameLabel ? withEach(each, 'values', renamed) : each,
    );
  }
  const incoming = withEach(policy, 'spec.ingress', (rule) => withEach(rule, 'from', inPeer));
  return withEach(incoming, 'spec.egress', (rule) => withEach(rule, 'to', inPeer));
}

function podSpecPathOf(workload: object): string {
  if (at(workload, 'kind') === 'Pod') return 'spec';
  return at(workload, 'kind') === 'CronJob' ? 'spec.jobTemplate.spec.template.spec' : 'spec.template.spec';
}

/** Changes each item of this list in all containers that have it. */
function withEachInContainers<T extends object>(workload: T, list: string, change: (item: object) => object): T {
  let result = workload;
  for (const key of ['initContainers', 'containers'])
    result = withEach(result, `${podSpecPathOf(workload)}.${key}`, (container) => withEach(container, list, change));
  return result;
}

/** Changes each item of the list at this path, if there is one. */
function withEach<T extends object>(object: T, path: string, change: (item: object) => unknown): T {
  return at(object, path) === undefined ? object : withAt(object, path, (listAt(object, path) as object[]).map(change));
}
