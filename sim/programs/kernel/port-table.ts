// The ports that pods have bound, for one protocol. The containers of a pod share its address and its loopback.

import { failCall } from '../protocol/messages.ts';
import type { Address } from './routing.ts';

const anyIp = '0.0.0.0';
const firstFreePort = 61_000;
const freePorts = 2_000;

export class PortTable<Holder> {
  /** By the pod's address, the port, and the address that is bound. */
  readonly #pods = new Map<string, Map<number, Map<string, Holder>>>();
  readonly #rotates: boolean;
  #picks = 0;

  /** Linux rarely picks a port that was just released, to which clients may still have connections. */
  constructor(rotates = false) {
    this.#rotates = rotates;
  }

  /** Port 0 takes a free one. Throws a `CallFailure` if the port is in use. */
  bind(podIp: string, { ip, port: wanted }: Address, holder: Holder): { readonly port: number; close(): void } {
    const ports = this.#pods.get(podIp) ?? new Map<number, Map<string, Holder>>();
    let port = wanted || firstFreePort + (this.#picks % freePorts);
    if (wanted === 0 && this.#rotates) this.#picks += 1;
    if (wanted === 0) while (ports.has(port)) port += 1;
    const holders = ports.get(port) ?? new Map<string, Holder>();
    if (holders.has(ip) || holders.has(anyIp) || (ip === anyIp && holders.size > 0)) failCall('EADDRINUSE');
    this.#pods.set(podIp, ports.set(port, holders.set(ip, holder)));
    const close = (): void => {
      holders.delete(ip);
      if (holders.size === 0) ports.delete(port);
      if (ports.size === 0) this.#pods.delete(podIp);
    };
    return { port, close };
  }

  find(podIp: string, { ip, port }: Address): Holder | undefined {
    const holders = this.#pods.get(podIp)?.get(port);
    return holders?.get(ip) ?? holders?.get(anyIp);
  }

  hasReachable(podIp: string): boolean {
    const ports = this.#pods.get(podIp)?.values() ?? [];
    return [...ports].some((holders) => holders.has(anyIp) || holders.has(podIp));
  }

  hasAny(podIp: string): boolean {
    return this.#pods.has(podIp);
  }
}
