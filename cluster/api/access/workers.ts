// What a worker's client certificate allows. A worker reads and writes the state over its link to a member, so the
// certificate covers only what needs HTTP: its pods' images, the callers of its kubelet port, and its own Node.

import { fullName } from '../../objects/records/image-name.ts';
import { blobsOf } from '../../objects/records/stored-images.ts';
import type { UserInfo } from '../../protocol/request.ts';
import { imageNamed, usesOnNode } from '../../state/images.ts';
import type { State } from '../../state/state.ts';
import type { ResourceAttributes } from './attributes.ts';

const userPrefix = 'system:shoal:worker:';
export const workersGroup = 'system:shoal:workers';

export const workerUserName = (worker: string): string => userPrefix + worker;

/** The worker that a user is, or null. */
export const workerOf = ({ name, groups }: UserInfo): string | null =>
  name.startsWith(userPrefix) && groups.includes(workersGroup) ? name.slice(userPrefix.length) : null;

export function workerMay(
  { verb, group, resource, subresource, name }: ResourceAttributes,
  worker: string,
  state: State,
): boolean {
  if (subresource !== '') return false;
  switch (`${verb} ${group}/${resource}`) {
    case 'create authentication.k8s.io/tokenreviews':
    case 'create authorization.k8s.io/subjectaccessreviews':
      return true;
    case 'get /nodes':
      return name === worker;
    case 'get images.shoal.dev/blobs':
      return usesOnNode(state, worker).some((use) =>
        blobsOf(imageNamed(state, use.name)?.builds ?? []).some(({ digest }) => digest === name),
      );
    case 'get images.shoal.dev/offers':
    case 'get images.shoal.dev/exports':
      return usesOnNode(state, worker).some((use) => fullName(use.name) === name);
    default:
      return false;
  }
}
