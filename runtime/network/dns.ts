// The DNS port on real sockets.

import { hash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { parseResolvConf } from '../../actors/agents/dns/resolv-conf.ts';
import { dnsLimits } from '../../cluster/limits/dns.ts';
import type { DnsAnswer, DnsPort, DnsQuestion, HostFiles } from '../../cluster/ports/dns.ts';
import type { HostEvent } from '../../cluster/ports/host.ts';
import { createForwarder } from './dns/forwarder.ts';
import { startListening } from './dns/listener.ts';
import { respond } from './dns/responder.ts';
import { startSelfCheck } from './dns/self-check.ts';
import type { DnsSelfCheck } from './dns/self-check.ts';

export interface DnsOptions {
  readonly deliver: (event: HostEvent<'dns'>) => void;
  readonly log: (line: string) => void;
  /** The port of this server and of upstream servers. Default: 53. */
  readonly port?: number;
  /** Default: the files in /etc. */
  readonly hostFiles?: () => HostFiles;
}

export interface DnsServer extends DnsPort {
  /** Sets or changes the address to serve on. */
  setAddress(address: string): void;
}

export function createDns({ deliver, log, port = 53, hostFiles = hostFilesReader() }: DnsOptions): DnsServer {
  const pending = new Map<number, (answer: DnsAnswer) => void>();
  let lastId = 0;
  let host: string | null = null, isOpen = false;
  let sockets = new AbortController();
  let selfCheck: DnsSelfCheck | null = null;

  function askPeer(question: DnsQuestion): Promise<DnsAnswer> {
    selfCheck?.asked(question.name);
    if (pending.size >= dnsLimits.pendingMax) return Promise.resolve({ code: 'SERVFAIL', records: [] });
    return new Promise((resolve) => {
      lastId += 1;
      pending.set(lastId, resolve);
      deliver({ type: 'host', port: 'dns', event: { id: lastId, question } });
    });
  }

  // A host may list this server in its own resolv.conf. Forwarding there would loop.
  const upstreamServers = (): readonly string[] => parseResolvConf(hostFiles().resolvConf).nameservers
    .filter((address) => isIP(address) !== 0 && address !== host).slice(0, dnsLimits.nameserversMax);
  const sources = { askPeer, forward: createForwarder(upstreamServers, port) };

  function rebind(): void {
    sockets.abort();
    selfCheck = null;
    if (!isOpen || host === null) return;
    sockets = new AbortController();
    selfCheck = startSelfCheck(host, port, sockets.signal);
    startListening({
      host, port, log, signal: sockets.signal, respond: (message, transport) => respond(message, transport, sources),
    });
  }

  return {
    hostFiles,
    address: () => host,
    problem: () => selfCheck?.problem() ?? null,
    answer(id, answer) {
      pending.get(id)?.(answer);
      pending.delete(id);
    },
    open() {
      isOpen = true;
      rebind();
    },
    close() {
      isOpen = false;
      rebind();
    },
    setAddress(address) {
      if (address === host) return;
      host = address;
      rebind();
    },
  };
}

/** For pods that share the host's network. Each peer on a host gets an address of its own. */
export function loopbackDnsAddress(peerId: string): string {
  const [high = 0, low = 0] = hash('sha256', peerId, 'buffer');
  return `127.53.${high}.${low}`;
}

/** Follows changes, as when DHCP or a VPN replaces the host's resolvers. */
function hostFilesReader(): () => HostFiles {
  let files: HostFiles = { resolvConf: '', hosts: '' };
  let readAtMs = -Infinity;
  return () => {
    if (performance.now() - readAtMs >= dnsLimits.hostFilesMs) {
      files = { resolvConf: readOr('/etc/resolv.conf', files.resolvConf), hosts: readOr('/etc/hosts', files.hosts) };
      readAtMs = performance.now();
    }
    return files;
  };
}

function readOr(path: string, fallback: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return fallback;
  }
}
