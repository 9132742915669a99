// `endpointOf` has taken the place of `kubeconfigEndpoint`.

import { endpointOf } from '../../../../../runtime/client/kubeconfig.ts';
import type { Endpoint } from '../../../../../runtime/client/kubeconfig.ts';

export function kubeconfigEndpoint(path: string, contextName: string | undefined): Endpoint {
  return endpointOf({
    kubeconfig: path,
    anyCluster: true,
    ...(contextName === undefined ? {} : { context: contextName }),
  });
}
