// Measures a disk with fio, for the kernel's model of what each read and write costs.

import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { mebibytes } from '../../../cluster/objects/values/amounts.ts';
import { hasProgram, runTool } from '../command.ts';
import { spaceAt } from '../reserve-size.ts';

/** The parameters of `io.cost.model`, and the fio job that finds each. */
const jobs = {
  wbps: { pattern: 'write', blockSize: '1M' },
  rbps: { pattern: 'read', blockSize: '1M' },
  wseqiops: { pattern: 'write', blockSize: '4k' },
  rseqiops: { pattern: 'read', blockSize: '4k' },
  wrandiops: { pattern: 'randwrite', blockSize: '4k' },
  rrandiops: { pattern: 'randread', blockSize: '4k' },
} as const;

export type DiskSpeed = Readonly<Record<keyof typeof jobs, number>>;

export const speedParameters = Object.keys(jobs) as readonly (keyof DiskSpeed)[];

const fileBytes = 512 * 2 ** 20;
const jobSeconds = 4;
/** Covers the writing of the file on a disk of 2 MB/s. */
const timeoutMs = 600_000;

export async function measureDisk(folder: string): Promise<DiskSpeed> {
  if (!hasProgram('fio')) throw new Error('fio, which measures the disk, is not installed');
  const file = join(folder, 'shoal-disk-speed');
  await rm(file, { force: true });
  const { bavail, bsize } = await spaceAt(folder);
  if (bavail * bsize < 4 * fileBytes) throw new Error(`measuring the disk needs ${mebibytes(4 * fileBytes)} of room`);
  const common = [`--filename=${file.replaceAll(':', '\\:')}`, `--size=${fileBytes}`, '--direct=1', '--stonewall'];
  const timed = Object.entries(jobs).flatMap(([name, { pattern, blockSize }]) => [
    `--name=${name}`,
    `--rw=${pattern}`,
    `--bs=${blockSize}`,
    `--iodepth=${blockSize === '1M' ? 4 : 32}`,
    '--time_based',
    '--ramp_time=1',
    `--runtime=${jobSeconds}`,
  ]);
  // Blocks that were never written would be read without the disk.
  const fill = ['--name=fill', '--rw=write', '--bs=1M', '--iodepth=4'];
  try {
    const args = ['--output-format=json', '--ioengine=libaio', ...common, ...fill, ...timed];
    const { ok, output, error } = await runTool('fio', args, timeoutMs);
    if (!ok) throw new Error(`fio failed: ${error.split('\n')[0]}`);
    return speedIn(output);
  } finally {
    await rm(file, { force: true });
  }
}

interface FioJob {
  readonly jobname: string;
  readonly read?: { readonly bw_bytes?: number; readonly iops?: number };
  readonly write?: FioJob['read'];
}

/** fio may print notes before its JSON. */
export function speedIn(output: string): DiskSpeed {
  const { jobs: results = [] } = JSON.parse(output.slice(output.indexOf('{'))) as { jobs?: FioJob[] };
  const entries = speedParameters.map((name) => {
    const job = results.find(({ jobname }) => jobname === name);
    const figures = name.startsWith('r') ? job?.read : job?.write;
    const figure = Math.round((name.endsWith('bps') ? figures?.bw_bytes : figures?.iops) ?? 0);
    if (!(figure > 0)) throw new Error(`fio reported no figure for ${name}`);
    return [name, figure];
  });
  return Object.fromEntries(entries) as DiskSpeed;
}
