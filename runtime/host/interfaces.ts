// This host's network interfaces, without those that only lead to its own containers and VMs.

import { existsSync, readFileSync } from 'node:fs';
import { networkInterfaces } from 'node:os';

export interface HostAddress {
  readonly ip: string;
  readonly device: string;
}

const virtualDevice = /^(docker|br-[0-9a-f]{12}$|veth|virbr|cni|flannel|podman|lx[cd]br|shoal)/;

export const isVirtualDevice = (device: string): boolean => virtualDevice.test(device);

/** Ends the label of a floating address, which Node reports as the name of its interface. */
export const floatingLabelSuffix = ':shoal';

export const isFloatingLabel = (label: string): boolean => label.endsWith(floatingLabelSuffix);

/** The addresses that this host answers for at the moment, but that are not its own. */
export function floatingAddresses(): string[] {
  return Object.entries(networkInterfaces()).flatMap(([label, all = []]) =>
    isFloatingLabel(label) ? all.map(({ address }) => address) : [],
  );
}

/** IPv4 addresses that other machines may reach, those on the default route's interface first. */
export function hostAddresses(): HostAddress[] {
  const preferred = defaultDevice();
  const all = allAddresses().filter(({ ip }) => !ip.startsWith('169.254.'));
  return [
    ...all.filter(({ device }) => device === preferred),
    ...all.filter(({ device }) => device !== preferred && !virtualDevice.test(device)),
  ];
}

export function deviceOf(ip: string): string | undefined {
  return allAddresses().find((address) => address.ip === ip)?.device;
}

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
  const devices = networkInterfaces();
  return Object.keys(devices)
    .filter((label) => !isFloatingLabel(label))
    .sort()
    .flatMap((device) =>
      (devices[device] ?? [])
        .filter(({ family, internal }) => family === 'IPv4' && !internal)
        .map(({ address }) => ({ ip: address, device })),
    );
}

function defaultDevice(): string | undefined {
  const metric = 6,
    mask = 7;
  return procTable('route')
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
