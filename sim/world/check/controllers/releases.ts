// The oracle of releases: who reads that a rollout is done, as `kubectl rollout status` does, may believe it:
// as many pods of that very version as are wanted were ready at one time. Judged from the committed history,
// by pods and by templates: what controllers count proves nothing here.
// That a release can be taken back is for `users/releaser.ts` to see.

import { controllerOf, resources } from '../../../../cluster/objects/objects.ts';
import type { Deployment, Pod, PodTemplateSpec, ReplicaSet } from '../../../../cluster/objects/types.ts';
import { canonicalText } from '../../../../cluster/canonical.ts';
import { splitKey } from '../../../../cluster/ids.ts';
import type { Change } from '../../../../cluster/state/types.ts';
import type { Report } from '../oracle.ts';
import { isWell } from '../facts/phases.ts';

export interface ReleasesOracle { applied(changes: readonly Change[]): void }

/** The pods of one ReplicaSet. */
interface Version {
  owner: string;
  readonly template: string;
  readonly pods: Set<string>;
  readonly ready: Set<string>;
  /** So many were ready together, since there last was none. */
  most: number;
  /** The revision since which there is none; Infinity: there are some. */
  emptyAt: number;
}

/** After this many entries nobody counts pods any more that are gone: it takes a controller a few. */
const forgottenAfter = 300;

export function createReleasesOracle(report: Report): ReleasesOracle {
  /** By uid of the ReplicaSet. */
  const versions = new Map<string, Version>();

  function noteSet({ type, object, revision }: Change): void {
    const { metadata: { uid }, spec } = object as ReplicaSet, owner = controllerOf(object)?.uid ?? '';
    const known = versions.get(uid);
    if (type === 'DELETED') versions.delete(uid);
    else if (known !== undefined) known.owner = owner;
    else {
      const template = textOf(spec.template);
      versions.set(uid, { owner, template, pods: new Set(), ready: new Set(), most: 0, emptyAt: revision });
    }
  }

  function notePod({ type, object, revision }: Change): void {
    const pod = object as Pod, { uid } = pod.metadata, version = versions.get(controllerOf(pod)?.uid ?? '');
    if (version === undefined) return;
    const { pods, ready } = version;
    if (type === 'DELETED') pods.delete(uid);
    else pods.add(uid);
    if (type !== 'DELETED' && isWell(pod)) ready.add(uid);
    else ready.delete(uid);
    if (pods.size === 0) version.emptyAt = revision;
    else if (version.emptyAt !== Infinity) {
      if (revision - version.emptyAt > forgottenAfter) version.most = 0;
      version.emptyAt = Infinity;
    }
    version.most = Math.max(version.most, ready.size);
  }

  function check({ key, object, revision }: Change): void {
    const { metadata: { uid }, spec } = object as Deployment, template = textOf(spec.template);
    const own = [...versions.values()].filter((each) => each.owner === uid && each.template === template);
    const most = own.reduce((sum, each) =>
      sum + (revision - each.emptyAt > forgottenAfter ? 0 : each.most), 0);
    if (most >= (spec.replicas ?? 1)) return;
    report('releases-hold', `${key} reported its rollout complete at revision ${revision}, but at most ${most} of the `
      + `${spec.replicas} new pods were ready`);
  }

  return {
    applied(changes) {
      for (const change of changes) {
        const { resource } = splitKey(change.key);
        if (resource === resources.replicaSets) noteSet(change);
        else if (resource === resources.pods) notePod(change);
      }
      for (const change of changes) {
        if (splitKey(change.key).resource !== resources.deployments || change.type !== 'MODIFIED') continue;
        if (isDone(change.object as Deployment) && !isDone(change.previous as Deployment)) check(change);
      }
    },
  };
}

/** Without its labels, to which a hash is added. */
const textOf = ({ metadata, spec }: PodTemplateSpec): string =>
  canonicalText([metadata?.annotations ?? {}, spec]);

/** Source: kubectl, pkg/polymorphichelpers/rollout_status.go. */
export function isDone({ metadata: { generation = 0 }, spec, status = {} }: Deployment): boolean {
  const { observedGeneration = 0, replicas = 0, updatedReplicas = 0, availableReplicas = 0 } = status;
  return observedGeneration >= generation && updatedReplicas >= (spec.replicas ?? 1)
    && replicas <= updatedReplicas && availableReplicas >= updatedReplicas;
}
