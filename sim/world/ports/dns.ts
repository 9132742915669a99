// The DNS port of the simulator. Its socket belongs to one life of a peer: a crash closes it, a pause delays answers.

import type { DnsAnswer, DnsPort, DnsQuestion } from '../../../cluster/ports/dns.ts';
import type { HostEvent } from '../../../cluster/ports/host.ts';

export interface SimDns {
  readonly port: DnsPort;
  /** Returns false if the port is closed. `client` is the address that asks. */
  query(question: DnsQuestion, answered: (answer: DnsAnswer) => void, client?: string): boolean;
}

const hostFiles = { resolvConf: 'nameserver 192.0.2.53\n', hosts: '127.0.0.1\tlocalhost\n' };

export function createSimDns(address: string, deliver: (event: HostEvent<'dns'>) => void): SimDns {
  const pending = new Map<number, (answer: DnsAnswer) => void>();
  let isOpen = false,
    lastId = 0;
  return {
    port: {
      open() {
        isOpen = true;
      },
      close() {
        isOpen = false;
      },
      address: () => address,
      hostFiles: () => hostFiles,
      answer(id, answer) {
        pending.get(id)?.(answer);
        pending.delete(id);
      },
    },
    query(question, answered, client) {
      if (!isOpen) return false;
      lastId += 1;
      pending.set(lastId, answered);
      deliver({ type: 'host', port: 'dns', event: { id: lastId, question, ...(client !== undefined && { client }) } });
      return true;
    },
  };
}
