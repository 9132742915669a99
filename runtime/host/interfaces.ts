// This host's network interfaces, without those that only lead to its own containers and VMs.

import { existsSync, readFileSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import type { NetworkInterfaceInfo } from 'node:os';
import { orLastKnown } from './descriptors.ts';

export interface HostAddress {
  readonly ip: string;
  readonly device: string;
  /** It is a /32, which brings no network with it. */
  readonly isSingle: boolean;
}

const virtualDevice = /^(docker|br-[0-9a-f]{12}$|veth|virbr|cni|flannel|podman|lx[cd]br|shoal)/;

export const isVirtualDevice = (device: string): boolean => virtualDevice.test(device);

/** Ends the label of a floating address, which Node reports as the name of its interface. */
export const floatingLabelSuffix = ':shoal';

export type LabelledAddress = NetworkInterfaceInfo & { readonly label: string; readonly isFloating: boolean };

/** Where an interface's name leaves no room for the suffix, `lo` has the labelled address, and the interface its twin. */
export function floatingAmong<T extends { readonly address: string; readonly label: string }>(
  all: readonly T[],
): (entry: T, isSingle: boolean) => boolean {
  const onLoopback = new Set(
    all.filter(({ label }) => label === `lo${floatingLabelSuffix}`).map(({ address }) => address),
  );
  return ({ address, label }, isSingle) => label.endsWith(floatingLabelSuffix) || (isSingle && onLoopback.has(address));
}

const interfaces = orLastKnown(() => networkInterfaces());
const routes = orLastKnown(() => procTable('route'));

export function labelledAddresses(): LabelledAddress[] {
  const all = Object.entries(interfaces()).flatMap(([label, infos = []]) => infos.map((info) => ({ ...info, label })));
  const isFloating = floatingAmong(all);
  return all.map((entry) => ({ ...entry, isFloating: isFloating(entry, isSingle(entry)) }));
}

const isSingle = ({ netmask }: NetworkInterfaceInfo): boolean => netmask === '255.255.255.255';

/** The addresses that this host answers for at the moment, but that are not its own. */
export function floatingAddresses(): string[] {
  return labelledAddresses().flatMap(({ address, isFloating }) => (isFloating ? [address] : []));
}

/** IPv4 addresses that other machines may reach, those on the default route's interface first, and there a /32 last. */
export function hostAddresses(): HostAddress[] {
  const preferred = defaultDevice();
  const all = allAddresses().filter(({ ip }) => !ip.startsWith('169.254.'));
  return [
    ...all.filter(({ device }) => device === preferred).sort((a, b) => Number(a.isSingle) - Number(b.isSingle)),
    ...all.filter(({ device }) => device !== preferred && !virtualDevice.test(device)),
  ];
}

export const hostAddressOf = (ip: string): HostAddress | undefined => allAddresses().find((each) => each.ip === ip);

export const deviceOf = (ip: string): string | undefined => hostAddressOf(ip)?.device;

/** True even if the interface is down or has no address. Known only on Linux. */
export function hasDevice(device: string): boolean {
  return procTable('dev').some(([name]) => name === `${device}:`);
}

/** Of the `ip:port` addresses that a peer listens at, those to tell others: the node's own first, and no bridges. */
export function advertised(listening: readonly string[], hostIP: string): readonly string[] {
  if (listening.length < 2) return listening;
  const hidden = [
    ...allAddresses()
      .filter(({ device }) => virtualDevice.test(device))
      .map(({ ip }) => ip),
    ...floatingAddresses(),
  ];
  const own = listening.filter((address) => address.startsWith(`${hostIP}:`));
  const others = listening.filter((address) => !hidden.some((ip) => address.startsWith(`${ip}:`)));
  return [...new Set([...own, ...others])];
}

function allAddresses(): HostAddress[] {
  return labelledAddresses()
    .filter(({ family, internal, isFloating }) => family === 'IPv4' && !internal && !isFloating)
    .sort((a, b) => Number(a.label > b.label) - Number(a.label < b.label))
    .map((entry) => ({ ip: entry.address, device: entry.label, isSingle: isSingle(entry) }));
}

function defaultDevice(): string | undefined {
  const metric = 6,
    mask = 7;
  return routes()
    .filter((row) => row[mask] === '00000000')
    .sort((a, b) => Number(a[metric]) - Number(b[metric]))[0]?.[0];
}

function procTable(name: string): string[][] {
  const path = `/proc/net/${name}`;
  return existsSync(path)
    ? readFileSync(path, 'utf8')
        .split('\n')
        .map((line) => line.trim().split(/\s+/))
    : [];
}

/** The nftables table that passes connections on to a floating address's previous holder. */
export const handoverTable = 'floating-ip-handover';
