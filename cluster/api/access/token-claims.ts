// The claims of ServiceAccount tokens, for TokenRequests and for pods' volumes. Source: Kubernetes, serviceaccount/claims.go.

import { objectKey } from '../../ids.ts';
import type { Json, JsonObject } from '../../objects/values/json.ts';
import { resources } from '../../objects/objects.ts';
import type { KubeObject, Node, Pod } from '../../objects/types.ts';
import type { ApiContext } from '../../protocol/request.ts';
import { get } from '../../state/query.ts';
import type { State } from '../../state/state.ts';
import { accountUserName, apiAudiences, issuer } from './authenticate.ts';
import { signToken } from './jwt.ts';
import type { SigningKey } from './keys.ts';

interface PodTokenRequest {
  readonly pod: Pod;
  readonly account: KubeObject;
  /** Empty for the API's own audiences. */
  readonly audience: string;
  readonly expirationSeconds: number;
  readonly key: SigningKey;
}

type Issuing = Pick<ApiContext, 'nowWallMs' | 'uid'>;

/** The token of a projected volume, bound to its pod. */
export function signPodToken(state: State, request: PodTokenRequest, context: Issuing): string {
  const {
    pod: {
      metadata: { name, uid },
      spec,
    },
    account,
    audience,
    expirationSeconds,
    key,
  } = request;
  const bound = withNode({ pod: { name, uid } }, state, spec.nodeName ?? '');
  const audiences = audience === '' ? apiAudiences : [audience];
  return signToken(claimsFor(account, bound, { audiences, expirationSeconds }, context), key);
}

interface Validity {
  readonly audiences: readonly string[];
  readonly expirationSeconds: number;
}

/** What the token goes with: the claims that name it. */
export type Bound = Readonly<Record<string, { readonly name: string; readonly uid?: string }>>;

export function withNode(own: Bound, state: State, nodeName: string): Bound {
  const node = get<Node>(state, objectKey(resources.nodes, '', nodeName));
  return { ...own, node: { name: nodeName, ...(node === null ? {} : { uid: node.metadata.uid }) } };
}

/** A pod's token that asks for this many seconds lives for a year, so that old programs go on. */
const extendedFrom = 3_607,
  extendedSeconds = 365 * 24 * 3_600;

export function claimsFor(
  { metadata }: KubeObject,
  bound: Bound,
  { audiences, expirationSeconds }: Validity,
  context: Issuing,
): JsonObject {
  const now = Math.floor(context.nowWallMs / 1000),
    { namespace = '', name, uid } = metadata;
  const extended =
    bound['pod'] !== undefined &&
    expirationSeconds === extendedFrom &&
    audiences.every((each) => apiAudiences.includes(each));
  const own: Record<string, Json> = {
    namespace,
    ...(bound as Readonly<Record<string, Json>>),
    serviceaccount: { name, uid },
    ...(extended ? { warnafter: now + expirationSeconds } : {}),
  };
  const ordered = Object.fromEntries(Object.entries(own).sort(([a], [b]) => (a < b ? -1 : 1)));
  return {
    aud: audiences,
    exp: now + (extended ? extendedSeconds : expirationSeconds),
    iat: now,
    iss: issuer,
    jti: context.uid(),
    'kubernetes.io': ordered,
    nbf: now,
    sub: accountUserName(namespace, name),
  };
}
