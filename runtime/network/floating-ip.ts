// The adapter for floating addresses. The code that runs ip and arping is loaded at the first call.

import type { FloatingIpPort, FloatingIpReply } from '../../cluster/ports/floating-ip.ts';
import type { HostEvent } from '../../cluster/ports/host.ts';
import type { LanAddresses, LanOptions } from './floating-ip/lan.ts';

export interface FloatingIpOptions extends LanOptions {
  deliver(event: HostEvent<'floatingIp'>): void;
}

export interface FloatingIps extends FloatingIpPort {
  /** Waits until the last call of `hold` has taken effect. */
  close(): Promise<void>;
}

export function createFloatingIps(options: FloatingIpOptions): FloatingIps {
  let loading: Promise<LanAddresses> | undefined;
  const lan = (): Promise<LanAddresses> =>
    (loading ??= import('./floating-ip/lan.ts').then(({ openLan }) => openLan(options)));
  const reply = (op: string, event: FloatingIpReply): void =>
    options.deliver({ type: 'host', port: 'floatingIp', op, event });
  return {
    hold: (holding) => void lan().then((each) => each.hold(holding)),
    probe: (op, ip) => void lan().then(async (each) => reply(op, await each.probe(ip))),
    inspect: (op) => void lan().then(async (each) => reply(op, { type: 'inspected', support: await each.inspect() })),
    close: async () => (await loading)?.settled(),
  };
}
