// SharedClaims: warns that a rolling update runs two pods of a single-replica Deployment on one claim. Only on a
// replicated claim do they take turns.

import { resources } from '../../objects/objects.ts';
import { claimKey, storage } from '../../objects/kinds/storage.ts';
import type { PersistentVolumeClaim } from '../../objects/kinds/storage.ts';
import type { Deployment } from '../../objects/types.ts';
import { allowsConcurrentWriters, writtenClaimsOf } from '../../state/volumes/exclusive-claims.ts';
import { get, list } from '../../state/query.ts';
import { isReplicatedClaim } from '../../state/volumes/replicated-volumes.ts';
import type { Admission } from '../policy/attributes.ts';

/** Either object may be applied first, so the warning comes with whichever is second. */
export function warnOfSharedClaims({ writing: { route, state }, object, old, warnings }: Admission): null {
  if (object === null || route.subresource !== '') return null;
  function check(deployment: Deployment, { metadata, spec }: PersistentVolumeClaim): void {
    if (!overlapsInUpdate(deployment) || spec.accessModes?.join() !== 'ReadWriteOnce') return;
    if (allowsConcurrentWriters(deployment.spec.template)) return;
    warnings.push(
      `an update of Deployment "${deployment.metadata.name}" runs its old and new pod at the same time on claim ` +
        `"${metadata.name}", which can corrupt a database; set spec.strategy.type to Recreate`,
    );
  }
  if (route.resourceName === resources.deployments) {
    const deployment = object as Deployment;
    for (const name of new Set(writtenClaimsOf(deployment.spec.template))) {
      const claim = get<PersistentVolumeClaim>(state, claimKey(route.namespace, name));
      if (claim !== null && !isReplicatedClaim(state, claim)) check(deployment, claim);
    }
  } else if (route.resourceName === storage.claims && old === null) {
    const claim = object as PersistentVolumeClaim;
    if (isReplicatedClaim(state, claim)) return null;
    for (const deployment of list<Deployment>(state, resources.deployments, route.namespace)) {
      if (writtenClaimsOf(deployment.spec.template).includes(claim.metadata.name)) check(deployment, claim);
    }
  }
  return null;
}

const overlapsInUpdate = ({ spec: { replicas = 1, strategy } }: Deployment): boolean =>
  replicas === 1 && strategy?.type !== 'Recreate' && ![0, '0%'].includes(strategy?.rollingUpdate?.maxSurge ?? 1);
