// Stands in for Docker Hub on the router of a closed network, with a password, a rate limit and an off switch.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createAuthority, issueServing } from '../../../runtime/api/http/certificates.ts';
import { until } from '../../e2e/cluster.ts';
import type { ProgramImage } from '../acme/traefik.ts';
import type { Machines } from '../hosts/machines.ts';
import { publish } from './publish.ts';

export interface Hub {
  publish(name: string, image: ProgramImage): Promise<void>;
  /** How often the servers have pulled each repository. */
  pulls(): Record<string, number>;
  /** While it is off, its packets are dropped, so clients wait for their timeouts. */
  turn(position: 'on' | 'off'): Promise<unknown>;
  close(): void;
}

export const hubName = 'registry-1.docker.io';
const auth = btoa('you:a throwaway password');

/** The machines must know the router as `hubName`. Each is logged in. The servers share a limit of two pulls each. */
export async function startHub({ router, servers, laptop }: Machines): Promise<Hub> {
  function save(name: string, content: string | object): string {
    writeFileSync(join(router.dir, name), typeof content === 'string' ? content : JSON.stringify(content));
    return join(router.dir, name);
  }
  const authority = await createAuthority('hub'),
    ca = save('hub-ca.crt', authority.cert),
    socketPath = join(router.dir, 'registry.sock');
  const registry = save('registry.json', {
    version: '0.1',
    log: { level: 'error', accesslog: { disabled: true } },
    storage: { filesystem: { rootdirectory: join(router.dir, 'registry') } },
    http: { net: 'unix', addr: socketPath, host: `https://${hubName}` },
  });
  const gate = save('gate.json', {
    ...(await issueServing(authority, 'hub', [hubName], [router.ip])),
    ip: router.ip,
    auth,
    socketPath,
    pullsMax: 2 * servers.length,
    publisher: laptop.ip,
  });
  const logFile = save('hub.log', ''),
    login = save('login.json', { auths: { 'https://index.docker.io/v1/': { auth } } });
  const children = [
    router.spawn(['docker-registry', 'serve', registry], save('registry.log', '')),
    router.spawn([process.execPath, join(import.meta.dirname, 'gate.ts'), gate], logFile),
  ];
  for (const machine of [...servers, laptop]) {
    await machine.ok(machine.shell(`cp ${ca} /etc/ssl/certs/`));
    for (const user of ['root', 'you'] as const)
      await machine.ok(machine.shell(`install -D ${login} ~${user}/.docker/config.json`, user));
  }
  const ping = ['curl', '-sSf', '--noproxy', '*', '--cacert', ca, '-u', atob(auth), `https://${router.ip}/v2/`];
  await until('the registry', () => router.ok(ping), 60_000);

  const rules = {
    on: 'table ip hub; delete table ip hub',
    off: 'table ip hub { chain input { type filter hook input priority 0; tcp dport 443 drop; }; }',
  };
  return {
    publish: (name, image) => publish(socketPath, name, image),
    pulls() {
      const counts: Record<string, number> = {};
      for (const [, name] of readFileSync(logFile, 'utf8').matchAll(/^pull (.*)/gm))
        counts[name] = (counts[name] ?? 0) + 1;
      return counts;
    },
    turn: (position) => router.ok(['nft', rules[position]]),
    close: () => children.forEach((child) => child.kill()),
  };
}
