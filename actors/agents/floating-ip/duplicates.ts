// Checks that no other host on the LAN has a newly assigned address, and records the result.

import { floatingIpLimits } from '../../../cluster/limits/floating-ip.ts';
import { floatingIps, inUseMessage } from '../../../cluster/objects/floating-ip.ts';
import type { FloatingIp } from '../../../cluster/objects/floating-ip.ts';
import { updateOp } from '../../../cluster/objects/objects.ts';
import type { FloatingIpPort, FloatingIpReply } from '../../../cluster/ports/floating-ip.ts';
import { floatingIpAt } from '../../../cluster/state/floating-ips.ts';
import { get } from '../../../cluster/state/query.ts';
import type { Recorder } from '../../core/recorder.ts';
import type { HostServices, PeerServices } from '../../core/services.ts';

/**
 * Returns a function that takes the records which this node should check. `finished` is called after each check that
 * was recorded. One that failed is repeated by a later call.
 */
export function createDuplicateCheck(
  services: PeerServices,
  host: HostServices,
  port: FloatingIpPort,
  recorder: Recorder,
  finished: () => void,
): (records: readonly FloatingIp[]) => void {
  const running = new Set<string>();

  function conclude({ metadata: { name: ip, uid } }: FloatingIp, reply: FloatingIpReply | null): void {
    const record = floatingIpAt(services.state(), ip);
    const isOwnToCheck =
      record?.metadata.uid === uid && record.phase === 'checking' && record.holders.includes(services.self.name);
    if (!isOwnToCheck || (reply?.type !== 'free' && reply?.type !== 'in-use')) {
      return void running.delete(ip);
    }
    const { usedBy: before, ...rest } = record;
    const next: FloatingIp =
      reply.type === 'free' ? { ...rest, phase: 'active' } : { ...rest, phase: 'refused', usedBy: reply.usedBy };
    services.submit([updateOp(floatingIps, record, next)], null, ({ ok }) => {
      running.delete(ip);
      if (!ok) return;
      if (next.phase === 'refused' && before === undefined) report(next);
      finished();
    });
  }

  function report(record: FloatingIp): void {
    const owner = get(services.state(), record.owner),
      message = inUseMessage(record);
    if (owner !== null) recorder.event(owner, 'Warning', 'AddressInUse', message);
    services.trace('floating-ip', 'refused', { message });
  }

  return (records) => {
    for (const record of records) {
      const ip = record.metadata.name;
      if (running.has(ip) || running.size >= floatingIpLimits.probesInFlightMax) continue;
      running.add(ip);
      port.probe(
        host.expect('floatingIp', floatingIpLimits.commandTimeoutMs, (reply) => conclude(record, reply)),
        ip,
      );
    }
  };
}
