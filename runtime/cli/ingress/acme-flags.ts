// The flags of `shoal ingress enable` that turn certificates on and off.

import { X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import type { Command } from 'commander';
import { acmeLimits } from '../../../cluster/limits/acme.ts';
import type { AcmeSettings } from '../../../cluster/objects/network/acme.ts';
import { orderLimitNames, parseOrderLimit } from '../../../cluster/objects/network/acme-limits.ts';
import { readTextFile } from '../../host/text-file.ts';
import { WrongCall } from '../terminal/arguments.ts';

export interface AcmeFlags {
  readonly acme?: string | false;
  readonly acmeDirectory?: string;
  readonly acmeCaFile?: string;
  readonly acmeResolver?: string;
  readonly acmeLimit?: string;
}

const letsEncrypt = 'https://acme-v02.api.letsencrypt.org/directory';

export function addAcmeFlags(command: Command): Command {
  return command
    .option('--acme <email>', "get certificates for Ingresses that ask, and accept the authority's terms", email)
    .option('--no-acme', 'stop getting and renewing certificates')
    .option('--acme-directory <url>', "the ACME authority (default: Let's Encrypt)", directory)
    .option('--acme-ca-file <file>', "the CA of that authority's server (default: the members' CAs)")
    .option('--acme-resolver <address>', "the DNS server to check hosts with (default: the members' own)", resolver)
    .option('--acme-limit <name=count>', `change a limit on orders: ${orderLimitNames.join(', ')}`, limit);
}

/** The ACME settings that the flags ask for. Null turns certificates off, and undefined leaves them as they are. */
export function acmeSettings({
  acme,
  acmeDirectory,
  acmeCaFile,
  acmeResolver,
  acmeLimit,
}: AcmeFlags): AcmeSettings | null | undefined {
  if (typeof acme === 'string') {
    return {
      email: acme,
      directory: acmeDirectory ?? letsEncrypt,
      ...(acmeCaFile !== undefined && { ca: certificatesIn(acmeCaFile) }),
      ...(acmeResolver !== undefined && { resolver: acmeResolver }),
      ...(acmeLimit !== undefined && { limits: acmeLimit }),
    };
  }
  if ((acmeDirectory ?? acmeCaFile ?? acmeResolver) !== undefined) {
    throw new WrongCall('--acme-directory, --acme-ca-file and --acme-resolver need --acme EMAIL');
  }
  if (acmeLimit !== undefined)
    throw new WrongCall('--acme-limit needs --acme EMAIL, since limits belong to one authority');
  return acme === false ? null : undefined;
}

/** Only the certificates, since the file may also hold a private key. */
function certificatesIn(path: string): string {
  const blocks = readTextFile(path).match(/-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g) ?? [];
  if (blocks.length === 0) throw new Error(`${path} holds no certificate in PEM format`);
  try {
    return blocks.map((block) => new X509Certificate(block.replaceAll(/\s*[\r\n]\s*/g, '\n')).toString()).join('');
  } catch {
    throw new Error(`${path} holds a damaged certificate`);
  }
}

function email(text: string): string {
  if (/^[\w.+'=-]+@[a-z\d-]+(\.[a-z\d-]+)+$/i.test(text)) return text;
  throw new WrongCall('Expected one email address in ASCII, such as you@example.com.');
}

function directory(text: string): string {
  const url = URL.parse(text);
  if (url?.protocol === 'https:' && url.username === '') return url.href;
  throw new WrongCall('Expected an https URL, such as https://ca.example.com/acme/directory.');
}

function resolver(text: string): string {
  const [, ip = '', port = '53'] = /^([\d.]+)(?::(\d+))?$/.exec(text) ?? [];
  if (isIP(ip) === 4 && Number(port) > 0 && Number(port) < 2 ** 16) return text;
  throw new WrongCall('Expected an IPv4 address with an optional port, such as 192.168.1.1:53.');
}

function limit(text: string, earlier?: string): string {
  if (text.split(',').every((each) => parseOrderLimit(each) !== null)) return earlier ? `${earlier},${text}` : text;
  const names = orderLimitNames.join(', ');
  throw new WrongCall(`Expected one of ${names}, and a count from 1 to ${acmeLimits.raisedMax}, such as domain=50.`);
}
