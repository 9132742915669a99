// A test peer's disk that can lose power, and on which cold files rot or become unreadable. The copies lie on btrfs, which
// fails the reads of a block that was changed behind its back, until that is written again.

import { execFileSync, spawnSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { closeSync, existsSync, fstatSync, mkdirSync, openSync, readSync } from 'node:fs';
import { join } from 'node:path';
import { assert } from '../../../cluster/assert.ts';
import { volumeEngineLimits } from '../../../cluster/limits/volume-engine.ts';
import { mountImageScript } from '../../../runtime/storage/loop-mount.ts';
import { tableFile } from '../../../runtime/storage/replicated/copy-file.ts';
import { readRow } from '../../../runtime/storage/replicated/table-file.ts';
import type { HostPeer } from '../../e2e/host-cluster.ts';
import { mountDisk } from '../hosts/disks.ts';
import type { Database } from './database.ts';
import { copiesOn } from './power.ts';

export type FailingDisk = ReturnType<typeof mountFailingDisk>;

export interface ColdFile {
  readonly name: string;
  /** A text in the middle of the file, and where the volume has it. */
  readonly marker: string;
  readonly offset: number;
  /** As the pod reads it. */
  isIntact(): Promise<boolean>;
}

const { hashBlockBytes, voteBlockBytes } = volumeEngineLimits;

export function mountFailingDisk(peer: HostPeer) {
  const disk = mountDisk(peer, '3G');
  const image = join(disk.dir, 'btrfs');
  const point = join(disk.dir, 'volumes');
  const script = mountImageScript('"$0"', '"$1"', 'nodiscard').replace('ext4', 'btrfs');
  const mount = () => execFileSync('sh', ['-ec', script, image, point]);
  const copy = (): string => copiesOn(peer)[0];
  function read({ offset }: ColdFile) {
    const range = [`bs=${voteBlockBytes}`, `skip=${Math.floor(offset / voteBlockBytes)}`, 'count=2'];
    return spawnSync('dd', [`if=${copy()}`, 'iflag=direct', ...range]);
  }
  mkdirSync(point);
  execFileSync('truncate', ['--size=1G', image]);
  execFileSync('mkfs.btrfs', ['--quiet', image]);
  mount();
  return {
    dir: disk.dir,
    powerOn(): void {
      // The other hosts' mount namespaces keep the dead btrfs, and with it its image.
      disk.powerOn({ isBusy: true });
      mount();
    },
    rot: ({ offset }: ColdFile): void => overwrite(copy(), offset),
    spoil(file: ColdFile): void {
      for (const offset of offsetsOf(file.marker, image)) overwrite(image, offset);
      execFileSync('dd', [`if=${copy()}`, 'iflag=nocache', 'count=0', 'status=none']);
      assert(read(file).status !== 0, `${file.name} is still readable on ${peer.name}`);
    },
    holds: (file: ColdFile): boolean => read(file).stdout.includes(file.marker),
    hasEntry: ({ offset }: ColdFile): boolean =>
      existsSync(tableFile(copy())) && readRow(tableFile(copy()), Math.floor(offset / hashBlockBytes)).entry !== null,
  };
}

/** Each is large enough to fill its marker's block. `server` has a copy. */
export async function writeColdFiles({ sql }: Database, server: HostPeer, count: number): Promise<ColdFile[]> {
  const files: ColdFile[] = [];
  const padding = `repeat('-', ${hashBlockBytes})`;
  while (files.length < count) {
    const name = `/data/cold-${files.length}`;
    const marker = randomUUID();
    const checksum = (): Promise<string> => sql(`select md5(pg_read_binary_file('${name}'))`);
    await sql(`copy (select ${padding} || '${marker}' || ${padding}) to program 'dd of=${name} bs=1M conv=fsync'`);
    const expected = await checksum();
    const [offset, ...others] = offsetsOf(marker, copiesOn(server)[0]);
    assert(others.length === 0, `${name} is in the journal too`);
    files.push({ name, marker, offset, isIntact: async () => (await checksum()) === expected });
  }
  return files;
}

function offsetsOf(text: string, path: string): number[] {
  const stepBytes = 2 ** 20;
  const buffer = Buffer.alloc(stepBytes + text.length - 1);
  const file = openSync(path, 'r');
  const offsets: number[] = [];
  for (let start = 0; start < fstatSync(file).size; start += stepBytes) {
    const bytes = buffer.subarray(0, readSync(file, buffer, 0, buffer.length, start));
    for (let at = bytes.indexOf(text); at >= 0; at = bytes.indexOf(text, at + 1)) offsets.push(start + at);
  }
  closeSync(file);
  return offsets;
}

function overwrite(path: string, offset: number): void {
  execFileSync('dd', [`of=${path}`, 'bs=1', `seek=${offset}`, 'conv=notrunc,fsync', 'status=none'], {
    input: 'ROTTEN',
  });
}
