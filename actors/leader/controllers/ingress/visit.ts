// What to ask of each proxy for a domain, and what the answers mean.

import { decodeBase64Text } from '../../../../cluster/api/resources/shared/base64.ts';
import { objectKey } from '../../../../cluster/ids.ts';
import { domainLimits } from '../../../../cluster/limits/domains.ts';
import { memoize } from '../../../../cluster/memoize.ts';
import { checkPathAnnotation, refusalFlag, refusedCharacter } from '../../../../cluster/objects/network/domain.ts';
import type { NodeResult } from '../../../../cluster/objects/network/domain.ts';
import { ingressNames, traefikOption } from '../../../../cluster/objects/network/ingress.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import type { Pod, Secret } from '../../../../cluster/objects/types.ts';
import type { Visit, VisitRequest, VisitResult } from '../../../../cluster/ports/visits.ts';
import { hasCertificate } from '../../../../cluster/state/ingress/domains.ts';
import type { Domain } from '../../../../cluster/state/ingress/domains.ts';
import { readyProxies } from '../../../../cluster/state/ingress/ingress.ts';
import type { Proxy } from '../../../../cluster/state/ingress/ingress.ts';
import { get } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';

export interface PlannedVisit extends Visit {
  readonly proxies: readonly (Visit['proxies'][number] & { readonly node: string })[];
}

export function planVisit(state: State, { host, routes }: Domain): PlannedVisit {
  const servesTls = ({ ingress }: Domain['routes'][number]): boolean =>
    traefikOption(ingress, 'router.entrypoints').every((names) => names.includes('websecure'));
  const isTls = routes.some(servesTls),
    entryPoint = isTls ? 'websecure' : 'web';
  const reachable = isTls ? routes.filter(servesTls) : routes;
  const checkPath = reachable.flatMap(({ ingress }) => ingress.metadata.annotations?.[checkPathAnnotation] ?? [])[0];
  const prefix = reachable.find(
    ({ ingress, pathType }) =>
      pathType === 'Prefix' ||
      (!['Exact', 'Conditional'].includes(pathType) && traefikOption(ingress, 'router.pathmatcher').length === 0),
  )?.path;

  const flagName = refusalFlag(entryPoint).replace(/=.*/, '');

  /** A proxy that lacks the flag would pass the request on to the application. */
  function requestFor(podName: string): VisitRequest | null {
    if (checkPath !== undefined) return { method: 'GET', path: checkPath };
    const pod = get<Pod>(state, objectKey(resources.pods, ingressNames.namespace, podName));
    const setting = pod?.spec.containers[0]?.args?.findLast((arg) => arg.toLowerCase().startsWith(flagName));
    if (prefix === undefined || !/^[\w./~-]*$/.test(prefix) || setting !== refusalFlag(entryPoint)) return null;
    return { method: 'OPTIONS', path: `${prefix.replace(/\/$/, '')}/${refusedCharacter}` };
  }

  const proxies = visitedAmong(readyProxies(state, entryPoint)).map(({ node, pod, ip, port }) => ({
    node,
    ip,
    port,
    request: requestFor(pod),
  }));
  return { host: host.replace('*', 'shoal-check'), isTls, proxies };
}

/** One for each node, which has two during an update. */
export const visitedAmong = memoize((proxies: readonly Proxy[]) =>
  [...new Map(proxies.map((proxy) => [proxy.node, proxy])).values()]
    .sort((a, b) => (a.node < b.node ? -1 : 1))
    .slice(0, domainLimits.proxiesMax),
);

const chainIn = memoize(({ data }: Secret) => decodeBase64Text(data?.['tls.crt'] ?? '')?.replaceAll(/\s/g, '') ?? '');

export function judgeVisit(
  state: State,
  domain: Domain,
  { proxies }: PlannedVisit,
  results: readonly VisitResult[],
  nowWallMs: number,
): readonly NodeResult[] {
  const isCertified = hasCertificate(state, domain);
  const chains = domain.possibleSecrets.flatMap((key) => get<Secret>(state, key) ?? []).map(chainIn);

  function certificateFault({ certificate }: VisitResult): string | null {
    if (certificate === undefined || !isCertified) return null;
    if (!certificate.isForHost) return 'the certificate that is served is not for this host';
    if (!chains.some((chain) => chain.includes(certificate.text))) {
      return 'the certificate that is served is not the one in its Secret';
    }
    return certificate.notAfterMs <= nowWallMs ? 'the certificate that is served has expired' : null;
  }

  return proxies.map(({ node, request }, at): NodeResult => {
    const result = results[at] ?? { error: 'no answer in time' },
      { error, status = 0 } = result;
    // One application that hangs, or one invalid path, says nothing about the proxy.
    if (error !== undefined && result.wasConnected && request?.method === 'GET')
      return { node, fault: 'application', detail: `the request for its check path fails (${error})` };
    if (error !== undefined) return { node, fault: 'connection', detail: `the connection fails (${error})` };
    if (request?.method === 'OPTIONS' && status === 404) {
      return { node, fault: 'route', detail: 'Traefik has no route for it' };
    }
    const detail = certificateFault(result);
    if (detail !== null) return { node, fault: 'certificate', detail };
    return request?.method === 'GET' && status >= 400
      ? { node, fault: 'application', detail: `its check path gets status ${status}` }
      : { node };
  });
}
