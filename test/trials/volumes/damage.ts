// A file beside the database that is never written again, and damage to it on one copy's disk.

import { execFileSync } from 'node:child_process';
import { closeSync, fsyncSync, openSync, readSync, writeSync } from 'node:fs';
import { assert } from '../../../cluster/assert.ts';
import type { HostPeer } from '../../e2e/host-cluster.ts';
import type { Database, DatabaseCluster } from './database.ts';
import { copiesOn } from './power.ts';

const marker = 'PRECIOUS';
let offset = -1;

/** The marker lies in the middle of the file, so that no block which is compared has anything else. */
export async function writeColdFile(cluster: DatabaseCluster, database: Database): Promise<void> {
  const padding = "repeat('-', 5000000)";
  await database.sql(
    `copy (select ${padding} || upper('${marker.toLowerCase()}') || ${padding}) to program 'dd of=/data/cold conv=fsync'`,
  );
  // That takes a checkpoint, after which the file no longer counts as a recent write.
  const { code, stderr } = await cluster.shoal('volume', 'compare', 'data-db-0');
  assert(code === 0, stderr);
  const found = execFileSync('grep', ['-abo', '-m1', marker, ...copiesOn(cluster.peer(1))], { encoding: 'utf8' });
  offset = Number.parseInt(found);
}

function withCopy<Result>(peer: HostPeer, use: (file: number) => Result): Result {
  const file = openSync(copiesOn(peer)[0] ?? '', 'r+');
  try {
    return use(file);
  } finally {
    closeSync(file);
  }
}

export function damage(peer: HostPeer): void {
  withCopy(peer, (file) => {
    writeSync(file, 'ROTTEN', offset);
    fsyncSync(file);
  });
}

export function isRepaired(peer: HostPeer): boolean {
  const bytes = Buffer.alloc(marker.length);
  withCopy(peer, (file) => readSync(file, bytes, 0, bytes.length, offset));
  return bytes.toString() === marker;
}
