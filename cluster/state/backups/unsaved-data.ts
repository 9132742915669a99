// The data that a backup of the cluster's objects alone lacks: that of claims, and that in folders of nodes.

import { at } from '../../objects/fields.ts';
import { localDataAnnotation, writtenFolders } from '../../objects/kinds/pod-data.ts';
import { workloads } from '../../objects/kinds/workloads.ts';
import { resources } from '../../objects/objects.ts';
import type { KubeObject, PodTemplateSpec } from '../../objects/types.ts';
import type { UnsavedFolders } from '../../protocol/backups.ts';
import { isDisposable } from '../projects/previews.ts';
import { list } from '../query.ts';
import type { State } from '../state.ts';
import { backupAnnotation, plannedClaims } from './backup-claims.ts';
import { isOfProject } from '../../objects/records/projects/project-runs.ts';

/** As `namespace/name`, without those that are excluded on purpose. */
export const claimsWithData = (state: State): string[] =>
  plannedClaims(state).flatMap(({ claim, fate }) => (fate === 'excluded' ? [] : claim));

/**
 * The folders of nodes that workloads may write, unless their owners have accepted that no backup has them. Most
 * DaemonSets keep only what belongs to each node. A global service counts, because it has no other place for its data.
 */
export function unsavedFolders(state: State): UnsavedFolders[] {
  return [resources.deployments, workloads.statefulSets, resources.cronJobs]
    .flatMap((resource) => list(state, resource))
    .concat(list(state, workloads.daemonSets).filter(isOfProject))
    .flatMap((workload) => {
      const template = at(workload, 'spec.template') ?? at(workload, 'spec.jobTemplate.spec.template');
      const { metadata, spec } = template as PodTemplateSpec;
      const { namespace = '', name } = workload.metadata;
      const paths = writtenFolders(spec);
      if (paths.length === 0 || isAccepted(workload, metadata) || isDisposable(state, namespace)) return [];
      return { kind: workload.kind, namespace, name, paths };
    });
}

function isAccepted({ metadata }: KubeObject, ofPods: PodTemplateSpec['metadata']): boolean {
  const annotations = { ...ofPods?.annotations, ...metadata.annotations };
  return annotations[backupAnnotation] === 'false' || annotations[localDataAnnotation] === 'disposable';
}

/** Says what no backup has, and what to do about it. */
export function unsavedFoldersText({ kind, namespace, name, paths }: UnsavedFolders): string {
  const annotate = `kubectl annotate -n ${namespace} ${kind.toLowerCase()} ${name} ${backupAnnotation}=false`;
  return (
    `${kind} ${namespace}/${name} writes to ${paths.join(', ')} on its node, and backups leave out a node's folders. ` +
    'Move the files into a volume. If they may be lost or are saved by other means, give the mount ' +
    `\`x-shoal: {backup: false}\` in its compose file, or run \`${annotate}\`.`
  );
}
