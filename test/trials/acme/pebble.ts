// Pebble, an ACME authority for tests, with a DNS server of its own. Both come with Debian's package `pebble`.

import type { ChildProcess } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createAuthority, issueServing } from '../../../runtime/api/http/certificates.ts';
import { until } from '../../e2e/cluster.ts';
import type { Namespace } from '../../e2e/hosts.ts';

export interface Pebble {
  readonly directory: string;
  readonly resolver: string;
  /** The CA of its own server, and that server's certificate and key. */
  readonly files: Readonly<Record<'ca' | 'cert' | 'key', string>>;
  /** What to add to `shoal ingress enable --acme EMAIL`. */
  readonly flags: readonly string[];
  /** The root of the certificates that it issues, for `curl --cacert`. */
  readonly rootFile: string;
  /** Replaces the name's A record. Other names have no address. */
  point(name: string, ip: string): Promise<void>;
  orders(): number;
  log(): string;
  close(): void;
}

export interface PebbleOptions {
  readonly lifetimeSeconds?: number;
  /** Where it asks for a challenge's answer. */
  readonly httpPort?: number;
  /** A DNS server to ask instead of its own, as `ip:port`. */
  readonly dnsServer?: string;
  /** Free ports: for ACME, its management, DNS, and the management of DNS. */
  readonly ports?: readonly [number, number, number, number];
}

/** Runs it on a closed test host, usually the router. */
export async function startPebble(
  host: Pick<Namespace, 'ip' | 'dir' | 'ok' | 'spawn'>,
  { lifetimeSeconds = 90 * 86_400, httpPort = 80, dnsServer, ports = [14000, 15000, 8053, 8055] }: PebbleOptions = {},
): Promise<Pebble> {
  const [acme, management, ownDns = '', dnsManagement = ''] = ports.map((port) => `${host.ip}:${port}`);
  const resolver = dnsServer ?? ownDns;
  const save = (name: string, text: string): string => {
    writeFileSync(join(host.dir, name), text);
    return join(host.dir, name);
  };
  const authority = await createAuthority('pebble'),
    { cert, key } = await issueServing(authority, 'pebble', [], [host.ip]);
  const files = {
    ca: save('pebble-ca.crt', authority.cert),
    cert: save('pebble.crt', cert),
    key: save('pebble.key', key),
  };
  const pebble = {
    listenAddress: acme,
    managementListenAddress: management,
    certificate: files.cert,
    privateKey: files.key,
    httpPort,
    certificateValidityPeriod: lifetimeSeconds,
  };
  const config = save('pebble.json', JSON.stringify({ pebble })),
    logFile = save('pebble.log', '');
  const unused = ['-http01=', '-https01=', '-tlsalpn01=', '-defaultIPv4=', '-defaultIPv6='];
  const children: readonly ChildProcess[] = [
    ['pebble-challtestsrv', '-dns01', ownDns, '-management', dnsManagement, ...unused],
    // Every order is validated, and at once.
    ['env', 'PEBBLE_VA_NOSLEEP=1', 'PEBBLE_AUTHZREUSE=0', 'pebble', '-config', config, '-dnsserver', resolver],
  ].map((command) => host.spawn(command, logFile));
  const curl = (...args: string[]): Promise<string> =>
    host.ok(['curl', '-sSf', '--noproxy', '*', '--cacert', files.ca, ...args]);
  const setDns = (action: string, record: object): Promise<string> =>
    curl('-d', JSON.stringify(record), `http://${dnsManagement}/${action}`);
  const root = await until('Pebble', () => curl(`https://${management}/roots/0`), 60_000);
  await until("Pebble's DNS", () => setDns('clear-a', { host: 'example.test' }), 60_000);
  const directory = `https://${acme}/dir`,
    log = (): string => readFileSync(logFile, 'utf8');
  return {
    directory,
    resolver,
    files,
    flags: ['--acme-directory', directory, '--acme-ca-file', files.ca, '--acme-resolver', resolver],
    rootFile: save('pebble-root.crt', root),
    async point(name, ip) {
      await setDns('clear-a', { host: name });
      await setDns('add-a', { host: name, addresses: [ip] });
    },
    orders: () => log().match(/Added order /g)?.length ?? 0,
    log,
    close() {
      for (const child of children) child.kill();
    },
  };
}
