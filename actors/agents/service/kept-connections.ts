// Makes this node's Traefik give up its kept connections, if it has any to a Service whose rules have changed.

import { sameContent } from '../../../cluster/canonical.ts';
import { isEnded } from '../../../cluster/objects/kinds/pod-state.ts';
import { isProxyPod } from '../../../cluster/objects/network/ingress-load.ts';
import { definesKeptTransport, keptTransport } from '../../../cluster/objects/network/kept-connections.ts';
import type { Route } from '../../../cluster/ports/traffic.ts';
import { podsOnNode } from '../../../cluster/state/query.ts';
import type { PeerServices } from '../../core/services.ts';

/** A port that hasn't answered by then is asked again. */
export const callMsMax = 10_000;

/**
 * Call it only once the new rules are in force, or Traefik's next connections would follow the old ones and be kept.
 * Traefik starts its counts of requests again at each renewal, so a site without connections doesn't cause one.
 */
export function renewConnections(services: PeerServices, clusterIPs: readonly string[], failed: () => void): void {
  const { host } = services;
  const { rules, volumes } = host?.ports ?? {};
  if (host === undefined || rules === undefined || volumes === undefined) return;
  const proxies = podsOnNode(services.state(), services.self.name).filter(
    (pod) => isProxyPod(pod) && definesKeptTransport(pod) && !isEnded(pod),
  );
  for (const { metadata, status } of proxies) {
    const search = host.expect('rules', callMsMax, (isConnected) => {
      if (isConnected === false) return;
      const touch = host.expect('volumes', callMsMax, (reply) => {
        if (reply?.ok !== true) failed();
      });
      volumes.call(touch, { call: 'touch', pod: metadata.uid, name: keptTransport.volume });
    });
    rules.findConnections(search, status?.podIP ?? '', clusterIPs);
  }
}

/** The cluster IPs at which a kept connection may no longer lead where a new one would. */
export function changedAddresses(before: readonly Route[], after: readonly Route[]): readonly string[] {
  // Traefik may learn later than this node that a Service has lost the transport.
  const kept = new Set([...before, ...after].flatMap(({ isKept, name }) => (isKept ? name : [])));
  const earlier = new Map(before.flatMap((route) => (kept.has(route.name) ? [[route.name, route]] : [])));
  const choice = (route: Route | undefined): unknown => route && [route.backends, route.handover];
  const isChanged = (route: Route): boolean => !sameContent(choice(route), choice(earlier.get(route.name)));
  return after.filter((route) => kept.has(route.name) && isChanged(route)).map(({ clusterIP }) => clusterIP);
}
