// Finds the pods that a workload's controller created or deleted in a commit.

import type { ResourceName } from '../../../../cluster/ids.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import type { KubeObject, Pod } from '../../../../cluster/objects/types.ts';
import type { OracleName } from '../oracle.ts';
import { deletes } from './audit.ts';
import type { Commit } from './audit.ts';
import { conditionOf, isLeaving, nameOf, ownerOf } from '../facts/objects.ts';
import type { View } from '../facts/view.ts';

/** Says why the owner, as it is in `view`, may not do this to the pod. */
type Objection<Owner> = (view: View, owner: Owner, pod: Pod, wallMs: number) => string | null;

export interface PodRules<Owner> {
  readonly oracle: OracleName;
  readonly kind: string;
  readonly resource: ResourceName;
  readonly creation: Objection<Owner>;
  readonly deletion?: Objection<Owner>;
}

export function judgePods<Owner extends KubeObject>(commit: Commit, rules: PodRules<Owner>): void {
  if (!commit.byLeader) return;
  const { oracle, kind, resource, creation, deletion } = rules;
  for (const edit of commit.of<Pod>(resources.pods)) {
    const pod = edit.before ?? edit.object,
      reference = ownerOf(pod);
    if (reference?.kind !== kind) continue;
    const ownerIn = (view: View): Owner | null => {
      const owner = view.get<Owner>(resource, pod.metadata.namespace, reference.name);
      return owner?.metadata.uid === reference.uid && !isLeaving(view, owner) ? owner : null;
    };
    if (edit.type === 'ADDED') {
      commit.justify(oracle, `${kind} ${reference.name} created ${nameOf(pod)}`, (view) => {
        const owner = ownerIn(view);
        return owner === null ? 'it is being deleted' : creation(view, owner, pod, commit.wallMs);
      });
    }
    // The taint manager, the scheduler and the collectors delete pods too.
    if (deletion === undefined || !deletes(edit) || conditionOf(edit.object, 'DisruptionTarget') !== undefined) {
      continue;
    }
    commit.justify(oracle, `${kind} ${reference.name} deleted ${nameOf(pod)}`, (view) => {
      const owner = ownerIn(view),
        { nodeName } = pod.spec;
      if (owner === null || (nodeName !== undefined && view.get(resources.nodes, '', nodeName) === null)) return null;
      return deletion(view, owner, pod, commit.wallMs);
    });
  }
}
