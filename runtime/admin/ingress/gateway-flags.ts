// The flags and the rights with which Traefik reads the Gateway API.

import { gatewayGroup, gatewayProviderFlag } from '../../../cluster/objects/network/gateway.ts';
import { ingressNames } from '../../../cluster/objects/network/ingress.ts';

/** Which GatewayClasses Traefik serves: none, Shoal's own, or all that name Traefik's controller. */
export type GatewayScope = 'none' | 'own' | 'all';

/** Leaves the classes of any other Traefik in the cluster to that one. */
const selectorArg = `${gatewayProviderFlag}.labelselector=app.kubernetes.io/managed-by=shoal`;

const sharedArgs = [
  // As for Ingresses, the node's rules choose the pod, so that failover doesn't wait for Traefik's watch.
  `${gatewayProviderFlag}.nativelbbydefault=true`,
  `${gatewayProviderFlag}.statusaddress.service.namespace=${ingressNames.namespace}`,
  `${gatewayProviderFlag}.statusaddress.service.name=${ingressNames.proxy}`,
];

export const allGatewayArgs: readonly string[] = [...sharedArgs, selectorArg];

const flagOf = (arg: string): string => arg.toLowerCase().replace(/=.*/s, '');

/** Any of these turns the provider on. Those that the owner sets are left out, since Traefik would pick either. */
export function gatewayArgs(scope: GatewayScope, extraArgs: readonly string[]): readonly string[] {
  const args = { none: [], own: allGatewayArgs, all: sharedArgs }[scope];
  return args.filter((arg) => !extraArgs.some((owners) => flagOf(owners) === flagOf(arg)));
}

/** Whether the flag turns the provider on, and sets none of its options. */
export const namesProvider = (arg: string): boolean => flagOf(arg) === gatewayProviderFlag && !/=false$/i.test(arg);

export function installedScopeOf(args: readonly string[]): GatewayScope {
  if (args.includes(selectorArg)) return 'own';
  return args.some((arg) => namesProvider(arg) || flagOf(arg).startsWith(`${gatewayProviderFlag}.`)) ? 'all' : 'none';
}

const withStatus = ['backendtlspolicies', 'gatewayclasses', 'gateways', 'grpcroutes', 'httproutes', 'tlsroutes'];

export const gatewayRules: readonly object[] = [
  { apiGroups: [''], resources: ['configmaps', 'namespaces'], verbs: ['get', 'list', 'watch'] },
  { apiGroups: [gatewayGroup], resources: ['*'], verbs: ['get', 'list', 'watch'] },
  { apiGroups: [gatewayGroup], resources: withStatus.map((name) => `${name}/status`), verbs: ['update'] },
];
