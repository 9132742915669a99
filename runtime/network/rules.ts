// The adapter for the rules port.

import type { HostEvent } from '../../cluster/ports/host.ts';
import type { RulesPort } from '../../cluster/ports/rules.ts';
import type { Traffic } from './traffic.ts';

export function createRulesPort(traffic: Traffic, deliver: (event: HostEvent<'rules'>) => void): RulesPort {
  const reply = (op: string, event: boolean): void => deliver({ type: 'host', port: 'rules', op, event });
  return {
    confirm: (op) => void traffic.areRoutesInForce().then((isLoaded) => reply(op, isLoaded)),
    findConnections(op, podIP, clusterIPs) {
      const found = traffic.isConnected(podIP, clusterIPs).catch(() => null);
      void found.then((isConnected) => reply(op, isConnected !== false));
    },
  };
}
