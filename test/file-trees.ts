// Seeded trees of awkward files, and a description of a tree to compare copies by.

import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import * as fs from 'node:fs';
import { join } from 'node:path';

/** Picks whole numbers below a bound. */
export function seededPicker(seed: number): (bound: number) => number {
  let count = 0;
  return (bound) => createHash('sha256').update(`${seed} ${count++}`).digest().readUInt32BE() % bound;
}

/** Owners vary only if this runs as root. */
export function growTree(root: string, seed: number): void {
  const pick = seededPicker(seed),
    oneOf = <T>(list: readonly T[]): T => list[pick(list.length)] as T;
  const folders = [root],
    files: string[] = [],
    others: string[] = [];
  for (let i = 0; i < 30; i++) {
    const path = join(oneOf(folders), `${oneOf(['plain', '.hidden', '-x y', 'größe\n', 'long'.repeat(30)])}${i}`);
    const kind = i % 10;
    if (kind < 2) fs.mkdirSync(path);
    else if (kind < 6) fs.writeFileSync(path, Buffer.alloc(oneOf([0, 1, 512, 513, 300_000]), `${seed} ${i} `));
    else if (kind === 6) {
      const file = fs.openSync(path, 'w');
      for (let n = pick(40); n > 0; n--) fs.writeSync(file, `extent ${n}`, pick(64) * 65_536);
      fs.ftruncateSync(file, 64 * 65_536 + pick(2) * 777);
      fs.closeSync(file);
    } else if (kind === 7) fs.linkSync(oneOf(files), path);
    else if (kind === 8) fs.symlinkSync(oneOf(['/etc/passwd', '../nowhere', 'far/'.repeat(40)]), path);
    else execFileSync('mkfifo', [path]);
    (kind < 2 ? folders : kind < 8 ? files : others).push(path);
  }
  for (const path of [...others, ...files, ...folders.toReversed()]) {
    if (process.getuid?.() === 0) fs.lchownSync(path, oneOf([0, 33, 999, 3_000_000]), oneOf([0, 70, 3_000_001]));
    if (files.includes(path)) fs.chmodSync(path, oneOf([0o644, 0o400, 0o4755, 0o2750]));
    if (folders.includes(path))
      fs.chmodSync(path, oneOf([0o755, 0o700, 0o1777, 0o2775, path === root ? 0o750 : 0o555]));
    fs.lutimesSync(path, 0, oneOf([0, 1_700_000_000, 2_100_000_000]));
  }
}

/** One line for each entry, the root first. */
export function describeTree(root: string): string[] {
  const firstNames = new Map<number, string>();
  function describe(name: string): string[] {
    const path = join(root, name),
      stats = fs.lstatSync(path);
    if (!firstNames.has(stats.ino)) firstNames.set(stats.ino, name);
    const content = stats.isFile()
      ? `${createHash('sha1').update(fs.readFileSync(path)).digest('hex')} ${stats.blocks * 1024 < stats.size ? 'sparse' : ''}`
      : stats.isSymbolicLink() && fs.readlinkSync(path);
    const { mode, uid, gid, mtimeMs } = stats;
    const line = JSON.stringify([
      name,
      mode.toString(8),
      uid,
      gid,
      Math.floor(mtimeMs / 1000),
      firstNames.get(stats.ino),
      content,
    ]);
    const children = stats.isDirectory() ? fs.readdirSync(path).sort() : [];
    return [line, ...children.flatMap((child) => describe(join(name, child)))];
  }
  return describe('.');
}
