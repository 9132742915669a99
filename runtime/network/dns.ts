// The DNS port on real sockets.

import { hash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { dnsLimits } from '../../cluster/limits/dns.ts';
import type { DnsAnswer, DnsPort, DnsQuestion } from '../../cluster/ports/dns.ts';
import type { HostEvent } from '../../cluster/ports/host.ts';
import { createForwarder } from './dns/forwarder.ts';
import { startListening } from './dns/listener.ts';
import { respond } from './dns/responder.ts';
import { startSelfCheck } from './dns/self-check.ts';
import type { DnsSelfCheck } from './dns/self-check.ts';
import type { Sources } from './dns/responder.ts';
import { upstreamsOf } from './dns/upstreams.ts';
import type { ResolverFiles, Upstreams } from './dns/upstreams.ts';

export interface DnsOptions {
  readonly deliver: (event: HostEvent<'dns'>) => void;
  readonly log: (line: string) => void;
  /** The port of this server and of upstream servers. Default: 53. */
  readonly port?: number;
  /** Default: the files in /etc. */
  readonly hostFiles?: () => ResolverFiles;
}

export interface DnsServer extends DnsPort {
  /** Sets or changes the address to serve on. `redirectedTo` is where its queries arrive, if not at the usual port. */
  setAddress(address: string, redirectedTo?: number): void;
}

export function createDns({ deliver, log, port = 53, hostFiles = hostFilesReader() }: DnsOptions): DnsServer {
  const pending = new Map<number, (answer: DnsAnswer) => void>();
  let lastId = 0;
  let host: string | null = null,
    listenPort = port,
    isOpen = false;
  let sockets = new AbortController();
  let selfCheck: DnsSelfCheck | null = null;

  function askPeer(question: DnsQuestion, client: string): Promise<DnsAnswer> {
    selfCheck?.asked(question.name);
    if (pending.size >= dnsLimits.pendingMax) return Promise.resolve({ code: 'SERVFAIL', records: [] });
    return new Promise((resolve) => {
      lastId += 1;
      pending.set(lastId, resolve);
      deliver({ type: 'host', port: 'dns', event: { id: lastId, question, client } });
    });
  }

  let known: { readonly inputs: readonly unknown[]; readonly upstreams: Upstreams } | undefined;
  function upstreams(): Upstreams {
    const files = hostFiles(),
      inputs = [files.resolvConf, files.hosts, files.resolvedConf, host];
    if (known?.inputs.every((input, at) => input === inputs[at]) !== true)
      known = { inputs, upstreams: upstreamsOf(files, host) };
    return known.upstreams;
  }

  const forward = createForwarder((name) => upstreams().serversFor(name), port);
  const sourcesFor = (client: string): Sources => ({
    async askPeer(question) {
      const answer = await askPeer(question, client);
      return answer.forward !== undefined && upstreams().isHostOnly(answer.forward)
        ? { code: 'NXDOMAIN', records: answer.records }
        : answer;
    },
    forward: (query, transport) => forward(query, transport, client),
  });

  function rebind(): void {
    sockets.abort();
    selfCheck = null;
    if (!isOpen || host === null) return;
    sockets = new AbortController();
    selfCheck = startSelfCheck(host, port, sockets.signal);
    startListening({
      host,
      port: listenPort,
      log,
      signal: sockets.signal,
      respond: (message, transport, client) => respond(message, transport, sourcesFor(client)),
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
    setAddress(address, redirectedTo = port) {
      if (address === host) return;
      host = address;
      listenPort = redirectedTo;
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
function hostFilesReader(): () => ResolverFiles {
  let files: ResolverFiles = { resolvConf: '', hosts: '' };
  let readAtMs = -Infinity;
  return () => {
    if (performance.now() - readAtMs >= dnsLimits.hostFilesMs) {
      files = {
        resolvConf: readOr('/etc/resolv.conf', files.resolvConf),
        hosts: readOr('/etc/hosts', files.hosts),
        resolvedConf: readOr('/run/systemd/resolve/resolv.conf', ''),
      };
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
