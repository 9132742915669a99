// What Shoal's own controllers make passes the same admission as what clients send: a ReplicaSet's pods are
// no way around a policy.
//
// Source of facts: Kubernetes' controllers, which are clients like others, each with a ServiceAccount in
// kube-system.
// What always holds: pure, as all of admission is: where a webhook has to be asked first, the problem that
// comes back says so (`Wanted`); where a plug-in changed the object it is validated again.

import { requestId, resourceName } from '../../ids.ts';
import { hashText, hexOf } from '../../random.ts';
import type { State } from '../../state/state.ts';
import { validateMetadata } from '../write/metadata.ts';
import { plainJson } from '../output/output.ts';
import type { ApiContext, UserInfo } from '../../protocol/request.ts';
import type { Resource } from '../model/resource.ts';
import { invalid, isProblem } from '../../protocol/status.ts';
import type { Problem } from '../../protocol/status.ts';
import type { KubeObject } from '../../objects/types.ts';
import { admission, mutate, validate } from './chain.ts';
import type { Writing } from '../model/writing.ts';

/** A controller as Kubernetes knows it: `replicaset-controller`. */
export const controllerUser = (name: string): UserInfo => userNamed(`system:serviceaccount:kube-system:${name}`);

export const userNamed = (name: string): UserInfo => ({
  name,
  groups: name.startsWith('system:serviceaccount:')
    ? ['system:serviceaccounts', 'system:serviceaccounts:kube-system', 'system:authenticated'] : ['system:authenticated'],
});

/** `answers`: of webhooks, as far as they are known; without it none is asked. */
export type OwnContext = Pick<ApiContext, 'nowWallMs' | 'answers'>;

/** A new object as it is to be stored, or why it is not to be. */
export function admitOwn<T extends KubeObject>(
  state: State, resource: Resource, object: T, user: UserInfo, own: OwnContext,
): T | Problem {
  const writing = writingOf(state, resource, object, user, own), { name } = object.metadata;
  // As from a client, the name is the server's to draw where there is a prefix for it.
  const given = object.metadata.generateName === undefined ? name : '';
  const admitted = mutate(admission(writing,
    { operation: 'CREATE', object, old: null, dryRun: false, name: given }));
  if (isProblem(admitted)) return admitted;
  const causes = admitted.object === object ? []
    : [...validateMetadata(admitted.object, null, resource), ...resource.validate(admitted.object, null)];
  if (causes.length > 0) return invalid(resource, name, causes);
  return validate(admitted.write) ?? admitted.object as T;
}

function writingOf(
  state: State, resource: Resource, object: KubeObject, user: UserInfo,
  { nowWallMs, answers }: OwnContext,
): Writing {
  const { metadata } = object;
  let reviews = 0;
  // Each review has a uid of its own, and the same one when all is gone through again.
  const reviewUid = (): string =>
    `${hexOf(hashText(metadata.uid, reviews += 1))}${metadata.uid.slice(8)}`;
  const context: ApiContext = {
    ...answers === undefined ? {} : { answers },
    nowWallMs, uid: reviewUid, suffix: () => metadata.name.slice(-5),
    peer: { ready: true, notReadyReason: '', serverAddress: '' },
  };
  return internalWriting(state, resource, object, user, context);
}

/** The request by which a client would create this object. */
export function internalWriting(
  state: State, resource: Resource, { metadata }: KubeObject, user: UserInfo, context: ApiContext,
): Writing {
  const { group, version, resource: plural } = resource, namespace = metadata.namespace ?? '';
  const root = group === '' ? `/api/${version}` : `/apis/${group}/${version}`;
  const path = `${root}${namespace === '' ? '' : `/namespaces/${namespace}`}/${plural}`;
  return {
    request: {
      id: requestId(metadata.uid), method: 'POST', path, query: '', headers: {}, body: null, user,
    },
    route: {
      type: 'resource', resource, resourceName: resourceName(`${group === '' ? 'core' : group}/${plural}`),
      namespace, name: '', subresource: '',
    },
    query: new Map(), form: plainJson, state, context, audit: new Map(),
  };
}
