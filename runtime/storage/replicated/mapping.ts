// The device-mapper device between a volume's file system and its front. A front's size is fixed, so a mounted volume
// grows by switching this device to a larger front.

import { createHash } from 'node:crypto';
import { runTool } from '../../host/command.ts';
import { readText } from './daemon.ts';
import { namesIn } from './paths.ts';
import type { VolumePaths } from './paths.ts';
import { patientTool } from './tools.ts';

/** Keeps udev from reading the device, which would hang while the volume is stalled. */
const withoutUdev = ['--noudevrules', '--noudevsync'];

export const mappingName = ({ run }: VolumePaths, attachment: string): string =>
  `shoal-${createHash('sha256').update(`${run}/${attachment}`).digest('hex').slice(0, 16)}`;

/** Resolves to the new device's name in /dev, or to null if the host has no device mapper. */
export async function createMapping(name: string, frontDevice: string): Promise<string | null> {
  const { ok } = await runTool('dmsetup', ['create', name, ...withoutUdev, '--table', tableFor(frontDevice)]);
  return ok ? deviceOf(name) : null;
}

/**
 * In one system call, the kernel freezes the file system, flushes it through the old front, switches and thaws. So no
 * write is left for which only the old front would send a flush, and a peer that dies leaves nothing frozen.
 */
export async function switchMapping(name: string, frontDevice: string): Promise<void> {
  await patientTool('dmsetup', 'load', name, '--table', tableFor(frontDevice));
  await patientTool('dmsetup', 'resume', name, ...withoutUdev);
}

/** While another mount namespace has the file system, the device stays, and keeps other volumes off its front's device. */
export async function removeMapping(name: string): Promise<void> {
  if (deviceOf(name) === null) return;
  await patientTool('dmsetup', 'remove', '--deferred', name, ...withoutUdev).catch((error: unknown) => {
    if (deviceOf(name) !== null) throw error;
  });
}

export const sectorsOf = (device: string): number => Number(readText(`/sys/block/${device}/size`));

const tableFor = (device: string): string => `0 ${sectorsOf(device)} linear /dev/${device} 0`;

const deviceOf = (name: string): string | null =>
  namesIn('/sys/block').find(
    (device) => device.startsWith('dm-') && readText(`/sys/block/${device}/dm/name`) === `${name}\n`,
  ) ?? null;
