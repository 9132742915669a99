// What the words of the command line may be, told before anything is begun.
//
// What always holds: a word that can't be meant is refused with a `WrongCall`, in words for people, and
// nothing is written down by then.

import { InvalidArgumentError as WrongCall } from 'commander';
import { isIP, isIPv4 } from 'node:net';
import { resolve } from 'node:path';
import { labelKeyError, labelValueError, nameError } from '../../../cluster/objects/values/names.ts';
import { quantityMilli, quantityValue } from '../../../cluster/objects/quantity.ts';
import { peerPortDefault } from '../../peer/settings.ts';

/** The call is wrong, whatever the machine and the cluster are like: exit code 2. */
export { WrongCall };

const peersMax = 20;
export const portMax = 65_535;

export function number(text: string): number {
  if (!/^\d+$/.test(text)) throw new WrongCall('Expected a whole number.');
  return Number(text);
}

export const port = (text: string): number => between(text, 1, portMax);

export const peers = (text: string): number => between(text, 1, peersMax);

export function between(text: string, min: number, max: number): number {
  const value = number(text);
  if (value < min || value > max) throw new WrongCall(`Expected a number from ${min} to ${max}.`);
  return value;
}

/** The certificates, the kubeconfig and the routes of Services know a node by an IPv4 address. */
export function nodeAddress(text: string): string {
  if (!isIPv4(text) && text !== 'auto') throw new WrongCall('Expected an IPv4 address, or "auto".');
  if (text === '0.0.0.0') return 'auto';
  const first = Number.parseInt(text, 10);
  if (first === 0 || (first >= 224 && first < 240) || text === '255.255.255.255') {
    throw new WrongCall('No machine can have this address. Give the one at which the others reach this node, or "auto".');
  }
  return text;
}

/** One more of them: the certificate of the API names each by its address. */
export function apiHosts(text: string, before: readonly string[] = []): readonly string[] {
  if (isIP(text) === 0) throw new WrongCall('Expected an IP address.');
  return [...before, text];
}

/** Adds a comma-separated list of certificate names. An empty one clears those that the peer remembers. */
export function tlsSans(text: string, before: readonly string[] = []): readonly string[] {
  const names = text.toLowerCase().split(',').map((name) => name.trim().replace(/\.$/, '')).filter((name) => name !== '');
  return [...before, ...names.map((name) => {
    const ipv6 = URL.parse(`https://[${name}]`)?.hostname.slice(1, -1);
    if (ipv6 !== undefined || nameError(name.replace(/^\*\./, ''), 'subdomain') === null) return ipv6 ?? name;
    throw new WrongCall(`"${name}" is not a DNS name or an IP address. Leave out the scheme and the port.`);
  })];
}

/** Where to listen: a name may stand for another machine. */
export function listenAddress(text: string): string {
  const host = hostOf(text);
  if (host === 'localhost' || isIP(host) !== 0) return text;
  throw new WrongCall('Expected IP:PORT, such as 0.0.0.0:7443.');
}

/** Where somebody else listens. */
export function address(text: string): string {
  const whole = /^([\w.-]*[a-z.][\w.-]*|\[.+\])$/i.test(text) ? `${text}:${peerPortDefault}` : text;
  hostOf(whole);
  return whole;
}

/** Adds one `--peer`. An empty one clears those that the peer remembers. */
export function peerAddresses(text: string, before: readonly string[] = []): readonly string[] {
  return text === '' ? before : [...before, address(text)];
}

/** Adds a comma-separated list of `key=value`, as kubelet's `--node-labels` takes it. */
export function nodeLabels(text: string, before: Readonly<Record<string, string>> = {}): Record<string, string> {
  const pairs = text.split(',').filter((pair) => pair.trim() !== '').map((pair) => {
    const [key = '', value, ...rest] = pair.split('=').map((part) => part.trim());
    if (value === undefined || rest.length > 0) throw new WrongCall(`"${pair}" is not of the form key=value.`);
    const error = labelKeyError(key) ?? labelValueError(value);
    if (error !== null) throw new WrongCall(`"${pair}" is not a valid label: ${error}`);
    if (/^(shoal\.dev\/|kubernetes\.io\/(hostname|os|arch)$)/.test(key)) throw new WrongCall(`Shoal sets ${key} itself.`);
    return [key, value] as const;
  });
  return { ...before, ...Object.fromEntries(pairs) };
}

function hostOf(text: string): string {
  const [, v6, name, port] = /^(?:\[([^\]]+)\]|([^:\s/[\]]+)):(\d+)$/.exec(text) ?? [], host = v6 ?? name;
  if (host !== undefined && Number(port) >= 1 && Number(port) <= portMax) return host;
  throw new WrongCall(`Expected HOST:PORT, such as 192.0.2.1:7443, with a port from 1 to ${portMax}.`);
}

export function socketPath(text: string): string {
  const path = text.replace(/^unix:\/\//, '');
  if (path === '' || path.includes('://')) throw new WrongCall('Expected the path of a Unix socket.');
  return resolve(path);
}

/** In milliseconds. */
export function duration(text: string): number {
  const parts = /^(\d+)([smhd])$/.exec(text);
  const unit = { s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 }[parts?.[2] ?? ''];
  if (parts === null || unit === undefined) throw new WrongCall('Expected a duration, such as 30m, 24h or 7d.');
  return Number(parts[1]) * unit;
}

/** As in a manifest. */
const quantity = (of: (text: string) => number | null) => (text: string): number => {
  const value = of(text);
  if (value === null || value <= 0) throw new WrongCall('Expected a quantity, such as 4, 500m or 8Gi.');
  return value;
};
export const milli = quantity(quantityMilli), bytes = quantity(quantityValue);
