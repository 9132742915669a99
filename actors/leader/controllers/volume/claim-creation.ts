// Creates a claim from a template, with the defaults, validation and admission that a client's claim gets.

import { persistentVolumeClaim as claimResource } from '../../../../cluster/api/resources/volumes.ts';
import { validateMetadata } from '../../../../cluster/api/write/metadata.ts';
import type { UserInfo } from '../../../../cluster/protocol/request.ts';
import { invalid, isProblem } from '../../../../cluster/protocol/status.ts';
import { admitOwn } from '../../../../cluster/api/admission/own.ts';
import { createOp, newborn } from '../../../../cluster/objects/objects.ts';
import { storage } from '../../../../cluster/objects/kinds/storage.ts';
import type { ClaimTemplate } from '../../../../cluster/objects/kinds/workloads.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { ReconcileContext, Step } from '../controller.ts';

export function claimCreation(
  state: State,
  namespace: string,
  template: ClaimTemplate,
  user: UserInfo,
  context: ReconcileContext,
): Step {
  const { name = '', labels = {}, annotations = {}, finalizers = [], ownerReferences } = template.metadata ?? {};
  const metadata = {
    name,
    namespace,
    ...(Object.keys(labels).length === 0 ? {} : { labels }),
    ...(Object.keys(annotations).length === 0 ? {} : { annotations }),
    ...(finalizers.length === 0 ? {} : { finalizers }),
    ...(ownerReferences === undefined ? {} : { ownerReferences }),
  };
  const created = claimResource.prepareCreate(
    claimResource.defaults(
      newborn(
        { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata, spec: template.spec },
        { uid: context.newUid(), nowWallMs: context.nowWallMs },
      ),
    ),
  );
  const causes = [...validateMetadata(created, null, claimResource), ...claimResource.validate(created, null)];
  if (causes.length > 0) return { ops: [], denied: invalid(claimResource, name, causes) };
  const admitted = admitOwn(state, claimResource, created, user, context);
  return isProblem(admitted) ? { ops: [], denied: admitted } : { ops: [createOp(storage.claims, admitted)] };
}
