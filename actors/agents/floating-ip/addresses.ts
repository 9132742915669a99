// Runs an actor for each address that this node holds or checks, under a supervisor of its own. An address stays in
// the kernel while its actor is being replaced.

import { supervisionLimits } from '../../../cluster/limits/supervision.ts';
import type { FloatingIpPort, Handover } from '../../../cluster/ports/floating-ip.ts';
import { floatingIpAt } from '../../../cluster/state/network/floating-ips.ts';
import { get } from '../../../cluster/state/query.ts';
import type { Unit } from '../../core/failures.ts';
import type { Recorder } from '../../core/recorder.ts';
import { startRoot } from '../../core/root.ts';
import type { RootActor } from '../../core/root.ts';
import type { PeerServices } from '../../core/services.ts';
import { supervise } from '../../core/supervisor.ts';
import type { Supervised } from '../../core/supervisor.ts';
import { addressMachine } from './address-machine.ts';
import type { Duty } from './address-machine.ts';
import { checkForDuplicate, listenForHolder } from './duplicates.ts';
import { fitness, fitnessOf } from './election.ts';
import { createAddressHolder } from './holding.ts';
import type { AddressHolder } from './holding.ts';

export interface Addresses extends Pick<AddressHolder, 'stop'> {
  /** An address that isn't listed is dropped at once. Only one that is held can be yielded. */
  update(duties: ReadonlyMap<string, Duty>): void;
  dutyFor(ip: string): Duty | undefined;
  /** Those that are held or yielded, in order. */
  held(): readonly string[];
  /** Another node may have claimed this node's addresses in the meantime. */
  announceAgain(): void;
}

type AddressActor = RootActor<typeof addressMachine>;

export function createAddresses(
  services: PeerServices,
  port: FloatingIpPort,
  recorder: Recorder,
  keepsFailing: (ip: string) => void,
  handovers: () => readonly Handover[] = () => [],
  heardNobody: () => void = () => undefined,
): Addresses {
  const duties = new Map<string, Duty>();
  const actors = new Map<string, Supervised<AddressActor>>();
  const held = (): readonly string[] => [...duties.keys()].filter((ip) => duties.get(ip) !== 'check').sort();
  const holder = createAddressHolder(services, port, held, handovers);

  function startActor(own: PeerServices, ip: string): AddressActor {
    const actor: AddressActor = startRoot(addressMachine, {
      id: `floating-ips/${ip}`,
      clock: own.clock,
      input: {
        nowMs: () => own.nowMs(),
        isReady: () => fitnessOf(own, own.self.id) === fitness.ready,
        check() {
          const done = (): void => actor.send({ type: 'checked' });
          if (floatingIpAt(own.state(), ip)?.phase !== 'active') return checkForDuplicate(own, recorder, ip, done);
          listenForHolder(own, ip, (isHeld) => (isHeld ? done() : heardNobody()));
        },
        announce: () => holder.announce(ip),
        release: () => release(ip),
      },
    });
    actor.send({ type: duties.get(ip) ?? 'yield' });
    return actor;
  }

  function assign(ip: string, duty: Duty): void {
    duties.set(ip, duty);
    const running = actors.get(ip);
    if (running !== undefined) return running.call((actor) => actor.send({ type: duty }));
    const supervised = supervise(services, addressUnit(services, ip), {
      isUrgent: true,
      create: (own) => startActor(own, ip),
      failed(count) {
        if (count >= supervisionLimits.giveUpCount) keepsFailing(ip);
        if (duties.get(ip) === 'yield') release(ip);
      },
    });
    actors.set(ip, supervised);
  }

  function drop(ip: string): void {
    actors.get(ip)?.stop();
    actors.delete(ip);
    duties.delete(ip);
  }

  function release(ip: string): void {
    drop(ip);
    holder.sync();
  }

  return {
    held,
    dutyFor: (ip) => duties.get(ip),
    update(wanted) {
      for (const [ip, duty] of duties) {
        if (!wanted.has(ip) || (duty === 'check' && wanted.get(ip) === 'yield')) drop(ip);
      }
      for (const [ip, duty] of wanted) {
        if (duty !== duties.get(ip) && (duty !== 'yield' || duties.has(ip))) assign(ip, duty);
      }
      holder.sync();
    },
    announceAgain() {
      for (const supervised of actors.values()) supervised.call((actor) => actor.send({ type: 'contested' }));
    },
    stop(kept, lifetimeSeconds) {
      for (const ip of duties.keys()) drop(ip);
      holder.stop(kept, lifetimeSeconds);
    },
  };
}

/** The supervised unit of one floating IP. Its Event goes to the Service that has the address. */
export function addressUnit(services: PeerServices, ip: string): Unit {
  return {
    name: 'agents/floating-ip',
    key: ip,
    object() {
      const record = floatingIpAt(services.state(), ip);
      return record && get(services.state(), record.owner);
    },
  };
}
