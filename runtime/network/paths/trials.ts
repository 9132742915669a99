// Sends and answers trial probes, which test a path that pod traffic has left. They start and end at the lowest
// address of each node's subnet, whose routes still follow that path.

import { createSocket } from 'node:dgram';
import type { Socket } from 'node:dgram';
import { trialPort } from '../../../cluster/objects/network/node-network.ts';
import type { PathsReply, PathTarget } from '../../../cluster/ports/paths.ts';
import { createProber } from './prober.ts';
import type { Prober } from './prober.ts';

export interface TrialSite {
  readonly ip: string;
  readonly mtu: number;
}

export interface Trials {
  /** Opens, moves or closes the socket. One that can't be opened is tried again at the next call. */
  listenAt(site: TrialSite | null): void;
  probe(targets: readonly PathTarget[]): Promise<PathsReply>;
}

export function createTrials(name: string, warn: (line: string) => void): Trials {
  let open: (TrialSite & { readonly socket: Socket; readonly prober: Prober }) | null = null;
  let hasWarned = false;

  function close(): void {
    open?.socket.close();
    open = null;
  }

  return {
    listenAt(site) {
      if (site?.ip === open?.ip && site?.mtu === open?.mtu) return;
      close();
      if (site === null) return;
      const socket = createSocket('udp4').unref();
      open = { ...site, socket, prober: createProber(socket, name, site.mtu) };
      socket
        .once('error', ({ message }) => {
          if (!hasWarned) warn(`can't test whether a detour of pod traffic is still needed: ${message}`);
          hasWarned = true;
          if (open?.socket === socket) close();
        })
        .bind(trialPort, site.ip);
    },
    async probe(targets) {
      if (open === null) return { type: 'closed' };
      const { prober } = open;
      const results = await Promise.all(targets.map(({ node, ip }) => prober.probe(node, { ip, port: trialPort })));
      return { type: 'probed', results, heard: prober.takeHeard() };
    },
  };
}
