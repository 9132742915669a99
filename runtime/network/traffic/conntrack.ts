// The kernel's memory of UDP flows. NAT is decided for the first packet of a flow, and each further one keeps
// that alive, so a client with one steady socket would go on sending to a pod that is gone.
//
// What always holds: only flows of Services to backends that left the table are forgotten; where the tool
// `conntrack` is missing that is said once.
// Source: kube-proxy, pkg/proxy/conntrack.

import { spawn } from 'node:child_process';
import type { Route } from '../../../cluster/ports.ts';

type Flow = readonly [clusterIP: string, port: number, backend: string];

/** What has to be forgotten once `after` is in force in place of `before`. */
export function staleFlows(before: readonly Route[], after: readonly Route[]): readonly Flow[] {
  const flows = (routes: readonly Route[]): Flow[] => routes.filter(({ protocol }) => protocol === 'UDP')
    .flatMap(({ clusterIP, port, backends }) => backends.map(({ ip }): Flow => [clusterIP, port, ip]));
  const current = new Set(flows(after).map((flow) => flow.join()));
  return flows(before).filter((flow) => !current.has(flow.join()));
}

export function createConntrack(log: (line: string) => void): (flows: readonly Flow[]) => Promise<void> {
  let missing = false;
  const forget = ([clusterIP, port, backend]: Flow): Promise<void> => new Promise((done) => {
    const which = ['--orig-dst', clusterIP, '--orig-port-dst', String(port), '--reply-src', backend];
    const child = spawn('conntrack', ['-D', '-p', 'udp', ...which], { stdio: 'ignore' });
    child.on('error', () => {
      if (!missing) log('UDP clients of a Service may keep sending to a pod that is gone: install the '
        + 'package conntrack');
      missing = true;
      done();
    });
    // Status 1: there was no such flow.
    child.on('close', () => done());
  });
  return async (flows) => { for (const flow of flows) if (!missing) await forget(flow); };
}
