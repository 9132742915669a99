// Queries this node's own DNS server through its socket. The name is in the cluster's domain, so upstream servers
// play no part.

import { randomUUID } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { setTimeout } from 'node:timers/promises';
import packet from 'dns-packet';
import { healthLimits } from '../../../cluster/limits/health.ts';
import { clusterDomain } from '../../../cluster/objects/kinds/pod-dns.ts';

export interface DnsSelfCheck {
  /** The server received a question. This tells its answers from those of another server on the same address. */
  asked(name: string): void;
  problem(): string | null;
}

export function startSelfCheck(
  host: string,
  port: number,
  signal: AbortSignal,
  intervalMs: number = healthLimits.dnsProbeMs,
): DnsSelfCheck {
  const name = `${randomUUID()}.health.${clusterDomain}`;
  let received = 0,
    failures = 0;
  // Process pods get DNS only where the host leaves port 53 free. Where it never did, they run without.
  let isExpected = !host.startsWith('127.');

  async function isAnswered(): Promise<boolean> {
    const socket = createSocket('udp4').unref(),
      before = received;
    try {
      socket.send(packet.encode({ type: 'query', id: 1, questions: [{ type: 'A', name }] }), port, host);
      await once(socket, 'message', { signal: AbortSignal.timeout(intervalMs) });
      return received > before;
    } catch {
      return false;
    } finally {
      socket.close();
    }
  }

  async function run(): Promise<void> {
    await setTimeout(intervalMs, undefined, { ref: false });
    while (!signal.aborted) {
      const pause = setTimeout(intervalMs, undefined, { ref: false });
      failures = (await isAnswered()) ? 0 : failures + 1;
      isExpected ||= failures === 0;
      await pause;
    }
  }

  void run();
  return {
    asked(question) {
      if (question === name) received += 1;
    },
    problem: () =>
      !isExpected || failures < healthLimits.dnsFailuresMax ? null : `queries to ${host}:${port} don't reach it`,
  };
}
