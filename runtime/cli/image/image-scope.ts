// Decides whether an image command works on the images that all namespaces share, or on those of one namespace.

import { chooseContext } from '../../client/kubeconfig-choice.ts';
import { openClient } from '../../client/requests.ts';
import type { ClientFlags } from '../../client/requests.ts';

export interface ScopeFlags extends ClientFlags {
  readonly namespace?: string;
}

/**
 * The namespace to which an image command is confined. Undefined if the user may do this to the shared images.
 * Otherwise `own`, by default the kubeconfig's namespace.
 */
export async function imageScope(
  flags: ScopeFlags,
  verb: 'create' | 'delete' | 'list',
  repository = '',
  own?: string,
): Promise<string | undefined> {
  if (flags.namespace !== undefined) return flags.namespace;
  const resourceAttributes = { group: 'images.shoal.dev', resource: 'images', verb, name: repository };
  const review = {
    apiVersion: 'authorization.k8s.io/v1',
    kind: 'SelfSubjectAccessReview',
    spec: { resourceAttributes },
  };
  // If the peer fails, the request itself tries others, and is refused if need be.
  const answer = await openClient(flags)
    .json<{ status?: { allowed?: boolean } }>('POST', '/apis/authorization.k8s.io/v1/selfsubjectaccessreviews', review)
    .catch(() => null);
  return answer?.status?.allowed === false ? own || chooseContext(flags).context.namespace || 'default' : undefined;
}
