// Finds the hosts and ports that a pod's settings name.

import { at, textAt, textsAt } from '../../../../cluster/objects/fields.ts';
import type { PodTemplateSpec } from '../../../../cluster/objects/types.ts';
import { containersOf } from './objects.ts';
import { settingsOf, variablesOf } from './settings.ts';
import type { DataOf, Setting } from './settings.ts';
import { addressInSecret } from '../secret-addresses.ts';

export interface Address {
  /** Identifies the setting that contains the address. */
  readonly slot: string;
  readonly host: string;
  readonly port?: number | undefined;
  /**
   * `address`: the setting is meant to hold an address. `text`: something in a file or script looks like an address.
   * `word`: a variable's value, which may mean anything.
   */
  readonly form: 'address' | 'text' | 'word';
}

/** Variables whose value is often a Service's name without being an address: `POSTGRES_USER=postgres`. */
const notAnAddress =
  /(USER|USERNAME|PASS|PASSWORD|NAME|NAMESPACE|DATABASE|_DB|SCHEMA|ROLE|MODE|TYPE|KIND|DRIVER|ADAPTER|ENGINE|DIALECT|VENDOR|ENV|LABEL|PREFIX|ID)$/i;
const hostVariable = /(HOST(NAME)?|SERVER|ADDR(ESS)?|ENDPOINT)S?$/i;
const hostName = String.raw`([a-z0-9][a-z0-9.-]{0,252})`;
/** Patterns that recognize a host name in free text by its surroundings. */
const hostPatterns = [
  String.raw`(?::\/\/|@)${hostName}`,
  String.raw`(?<![\w./-])${hostName}:\d{2,5}\b`,
  String.raw`(?<![\w./-])([a-z0-9][a-z0-9.-]{0,252}\.svc)\b`,
  String.raw`(?:host|hostname|server|addr|address|endpoint)s?["']?(?:\s{0,3}[=:]\s{0,3}|\s)["']?${hostName}`,
  String.raw`(?:\s-h|\b(?:nslookup|dig|getent hosts|ping|nc|curl|wget)(?: -{1,2}[\w-]{1,20}(?: \d+| -)?){0,6}) ${hostName}`,
  String.raw`\/dev\/tcp\/${hostName}`,
].map((source) => new RegExp(source, 'gid'));
const serviceVariable = /\b([A-Z][A-Z0-9_]{0,62})_SERVICE_HOST\b/g;

export function addressesIn({ spec }: PodTemplateSpec, dataOf: DataOf): Address[] {
  const containers = containersOf(spec);
  const settings = settingsOf(spec, containers, dataOf);
  const handlers = containers.flatMap((container) =>
    ['startupProbe', 'readinessProbe', 'livenessProbe', 'lifecycle.postStart'].map((path) => at(container, path)),
  );
  const probed = handlers.flatMap((handler): Address[] => {
    const script = textsAt(handler, 'exec.command').join(' ');
    const hosts = [textAt(handler, 'httpGet.host'), textAt(handler, 'tcpSocket.host'), ...hostsInText(script)];
    return hosts.flatMap((host) => (host === '' ? [] : { slot: 'probe', host, form: 'text' }));
  });
  const secret = containers
    .flatMap((container) => variablesOf(container, 'Secret', dataOf))
    .flatMap((each) => addressesInText({ ...each, value: addressInSecret(each.name, each.value) ?? '' }));
  return [
    ...settings.flatMap((each) => [...bareHostsIn(each, settings), ...addressesInText(each)]),
    ...secret,
    ...probed,
  ];
}

export const hostsInText = (value: string): string[] =>
  addressesInText({ source: 'file', name: '', value }).map(({ host }) => host);

/** Finds hosts in variables such as `DB_HOST=db`, and takes the port from `DB_PORT` if it is set. */
function bareHostsIn({ source, name, value }: Setting, all: readonly Setting[]): Address[] {
  if (source !== 'variable' || (notAnAddress.test(name) && !/HOST|SERVER/i.test(name))) return [];
  const isHost = hostVariable.test(name);
  const portNames = ['PORT', 'PORT_NUMBER'].map((ending) => name.replace(hostVariable, ending));
  const given = isHost ? all.find((each) => each.source === 'variable' && portNames.includes(each.name)) : undefined;
  const port = Number(given?.value) || undefined;
  return value.split(',').map((host) => ({ slot: `${source} ${name}`, host, port, form: isHost ? 'address' : 'word' }));
}

function addressesInText({ source, name, value }: Setting): Address[] {
  const slot = `${source} ${name}`;
  const found = hostPatterns.flatMap((pattern) =>
    [...value.matchAll(pattern)].map(({ 1: host = '', indices }): Address => {
      const [start = 0, end = 0] = indices?.[1] ?? [];
      const before = value.slice(Math.max(0, start - 'https://'.length), start);
      const after = value.slice(end, end + ':65535 '.length);
      const stated = Number(/^:(\d{1,5})\b/.exec(after)?.[1]) || undefined;
      // Assume the scheme's default port only in a variable. In a file, a URL without a port may name a proxy's
      // upstream.
      const port = stated ?? (source === 'variable' && /^(\/|,|$)/.test(after) ? defaultPortAfter(before) : undefined);
      const isWhole = port !== undefined || before.endsWith('://');
      return { slot, host, port, form: source !== 'file' && isWhole ? 'address' : 'text' };
    }),
  );
  const linked = [...value.matchAll(serviceVariable)].map(([, service = '']): Address => {
    return { slot, host: service.replaceAll('_', '-'), form: 'word' };
  });
  return [...found, ...linked];
}

function defaultPortAfter(scheme: string): number | undefined {
  if (scheme.endsWith('https://')) return 443;
  return scheme.endsWith('http://') ? 80 : undefined;
}
