// The flags of `shoal ingress enable` that turn DNS records on and off.

import { domainToASCII } from 'node:url';
import type { Command } from 'commander';
import { dnsProviders, isDnsProvider } from '../../../cluster/objects/network/dns-providers.ts';
import type { DnsProviderName } from '../../../cluster/objects/network/dns-providers.ts';
import type { DnsRequest } from '../../admin/ingress/dns-installation.ts';
import { externalDnsImage, legoImage } from '../../admin/ingress/images.ts';
import { WrongCall } from '../terminal/arguments.ts';

export interface DnsFlags {
  readonly dns?: DnsProviderName | false;
  readonly zone?: string;
  readonly dnsImage?: string;
  readonly legoImage?: string;
}

const providerNames = Object.keys(dnsProviders).join(', ');

export function addDnsFlags(command: Command): Command {
  return command
    .option('--dns <provider>', `keep the healthy nodes in DNS, and answer DNS challenges: ${providerNames}`, provider)
    .option('--no-dns', 'stop writing to DNS, and leave the records as they are')
    .option('--zone <domain>', 'the zone at that provider', zoneName)
    .option('--dns-image <image>', `the image of external-dns 0.20 (default: ${externalDnsImage})`, supportedImage)
    .option('--lego-image <image>', `the image of lego 4 (default: ${legoImage})`);
}

/** The DNS settings that the flags ask for. Null turns DNS off, and undefined leaves it as it is. */
export function dnsRequest({ dns, zone, dnsImage, legoImage: lego }: DnsFlags): DnsRequest | null | undefined {
  if (typeof dns === 'string') {
    if (zone === undefined) throw new WrongCall('--dns needs --zone, such as --zone example.com');
    return { provider: dns, zone, image: dnsImage, legoImage: lego };
  }
  if ((zone ?? dnsImage ?? lego) !== undefined)
    throw new WrongCall('--zone, --dns-image and --lego-image need --dns PROVIDER');
  return dns === false ? null : undefined;
}

function supportedImage(image: string): string {
  const [, tag = ''] = /:([\w.-]+)$/.exec(image.replace(/@.*/, '')) ?? [];
  const [, major, minor] = /^v?(\d+)\.(\d+)\.\d/.exec(tag) ?? [];
  if (!(Number(major) > 0 || Number(minor) > 20)) return image;
  throw new WrongCall(
    'Expected external-dns 0.20. Later releases read a cache, so a node that is cut off would publish old addresses.',
  );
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
