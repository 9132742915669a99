// Reads the kernel's network counters and device names, for the detailed usage of every runtime.

import { readFile, readlink } from 'node:fs/promises';
import { basename } from 'node:path';
import type { InterfaceCounters, TrafficCounters } from '../../cluster/usage.ts';

/** The interfaces in a process's network namespace, without loopback. Empty if the process is gone. */
export async function interfacesOf(pid: number): Promise<InterfaceCounters[]> {
  return parseInterfaces(await readFile(`/proc/${pid}/net/dev`, 'utf8').catch(() => ''));
}

export function parseInterfaces(table: string): InterfaceCounters[] {
  return [...table.matchAll(/^ *([^\s:]+): *((?:\d+ +){15}\d+)$/gm)].flatMap(([, name = '', columns = '']) => {
    const numbers = columns.split(/ +/).map(Number);
    return name === 'lo' ? [] : [{ name, receive: traffic(numbers), transmit: traffic(numbers.slice(8)) }];
  });
}

const traffic = ([bytes = 0, packets = 0, errors = 0, dropped = 0]: readonly number[]): TrafficCounters => ({
  bytes,
  packets,
  errors,
  dropped,
});

/** `/dev/sda` for `8:0`. A device that this host doesn't know keeps its numbers. */
export const deviceName = (numbers: string): Promise<string> =>
  readlink(`/sys/dev/block/${numbers}`).then(
    (path) => `/dev/${basename(path)}`,
    () => numbers,
  );
