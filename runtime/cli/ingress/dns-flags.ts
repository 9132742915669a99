// The flags of `shoal ingress enable` that turn DNS records on and off, and the credential from the environment.

import { domainToASCII } from 'node:url';
import type { Command } from 'commander';
import { dnsProviders, isDnsProvider } from '../../../cluster/objects/network/dns-providers.ts';
import type { DnsProviderName } from '../../../cluster/objects/network/dns-providers.ts';
import { WrongCall } from '../terminal/arguments.ts';

export interface DnsFlags {
  readonly dns?: DnsProviderName | false;
  readonly zone?: string;
  readonly dnsImage?: string;
  readonly legoImage?: string;
}

export interface DnsRequest {
  readonly provider: DnsProviderName;
  readonly zone: string;
  readonly image: string;
  readonly legoImage: string;
}

export type Credential = Readonly<Record<string, string>>;

export const externalDnsImage = 'registry.k8s.io/external-dns/external-dns:v0.20.0';
export const legoImage = 'docker.io/goacme/lego:v4.35.2';

const providerNames = Object.keys(dnsProviders).join(', ');

export function addDnsFlags(command: Command): Command {
  return command
    .option('--dns <provider>', `keep the healthy nodes in DNS, and answer DNS challenges: ${providerNames}`, provider)
    .option('--no-dns', 'stop writing to DNS, and leave the records as they are')
    .option('--zone <domain>', 'the zone at that provider', zoneName)
    .option('--dns-image <image>', `the image of external-dns (default: ${externalDnsImage})`)
    .option('--lego-image <image>', `the image of lego 4 (default: ${legoImage})`);
}

/** Null turns DNS off, and undefined leaves it as it is. */
export function dnsRequest({ dns, zone, dnsImage, legoImage: lego }: DnsFlags): DnsRequest | null | undefined {
  if (typeof dns === 'string') {
    if (zone === undefined) throw new WrongCall('--dns needs --zone, such as --zone example.com');
    return { provider: dns, zone, image: dnsImage || externalDnsImage, legoImage: lego || legoImage };
  }
  if ((zone ?? dnsImage ?? lego) !== undefined)
    throw new WrongCall('--zone, --dns-image and --lego-image need --dns PROVIDER');
  return dns === false ? null : undefined;
}

const formats: Readonly<Record<string, readonly [RegExp, string]>> = {
  RFC2136_NAMESERVER: [/^[a-z\d][a-z\d.-]*(:[1-9]\d{0,4})?$/i, 'a host name or IPv4 address, with an optional port'],
  RFC2136_TSIG_KEY: [/^[\w.-]+$/, "the key's name"],
  RFC2136_TSIG_SECRET: [/^(?=(.{4})+$)[a-z\d+/]+={0,2}$/i, "the key's secret in base64"],
  RFC2136_TSIG_ALGORITHM: [/^hmac-sha(1|224|256|384|512)\.?$/i, 'an algorithm such as hmac-sha256'],
};

/** A variable that is not set keeps its `stored` value. Errors never quote a value. */
export function credentialFor(name: DnsProviderName, env: NodeJS.ProcessEnv, stored: Credential): Credential {
  const { variables, defaults } = dnsProviders[name];
  const entries = Object.keys(variables).map(
    (key) => [key, env[key]?.trim() || stored[key] || defaults?.[key] || ''] as const,
  );
  const missing = entries.flatMap(([key, value]) => (value === '' ? key : []));
  if (missing.length > 0) throw new WrongCall(`--dns ${name} needs ${missing.join(', ')} in the environment`);
  return Object.fromEntries(entries.map(([key, value]) => [key, normalized(key, value)]));
}

/** In the one spelling that both programs accept. */
function normalized(key: string, value: string): string {
  const [format, expected] = formats[key] ?? [/^[!-~]+$/, 'ASCII text without spaces'];
  if (!format.test(value)) throw new WrongCall(`${key} must be ${expected}`);
  if (key === 'RFC2136_TSIG_KEY' || key === 'RFC2136_TSIG_ALGORITHM') return value.toLowerCase().replace(/\.$/, '');
  if (key !== 'RFC2136_NAMESERVER') return value;
  const [host, port = '53'] = value.split(':');
  if (Number(port) >= 2 ** 16) throw new WrongCall(`${key} must have a port below 65536`);
  return `${host}:${port}`;
}

function provider(text: string): DnsProviderName {
  const name = text.toLowerCase();
  if (isDnsProvider(name)) return name;
  throw new WrongCall(`Expected one of ${providerNames}.`);
}

function zoneName(text: string, earlier?: string): string {
  if (earlier !== undefined) throw new WrongCall('A cluster keeps one zone.');
  const name = /[/\\?#%\s]/.test(text) ? '' : domainToASCII(text).replace(/\.$/, '');
  if (name.length <= 253 && /^([a-z\d][a-z\d-]{0,62}\.)+[a-z][a-z\d-]{0,62}$/.test(name)) return name;
  throw new WrongCall('Expected the name of a zone, such as example.com.');
}
