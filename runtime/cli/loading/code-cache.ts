// Compiles the bundle, with the code that V8 compiled in an earlier run. Node's own cache is taken before a module
// runs, so it lacks every function; this one is taken afterwards.

import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { cachedDataVersionTag, setFlagsFromString } from 'node:v8';
import { Script } from 'node:vm';
import { crc32 } from 'node:zlib';
import { compileCacheDir } from '../../host/compile-cache.ts';
import { replaceFile } from '../../host/replace-file.ts';

export interface CompiledScript {
  readonly script: Script;
  /** Stores what has been compiled so far, unless the cache was of use. Never throws. */
  keep(): void;
}

/** Runs that execute different code have different `use`s. */
export function compileWithCache(source: Buffer, filename: string, use: string): CompiledScript {
  // V8 checks its version and flags, but only the length of the source, and it trusts the data.
  const sourceSum = crc32(source);
  const checksum = (data: Uint8Array): number => crc32(data, sourceSum);
  // The folder is named like Node's own, which `shoal uninstall` removes. The tag stands for V8's version and flags.
  const folder = join(compileCacheDir(), `${process.version}-bundle-${process.getuid?.()}`);
  const file = join(folder, `${use}-${crc32(`${filename} ${cachedDataVersionTag()}`).toString(16)}`);
  let cachedData: Buffer | undefined;
  try {
    const stored = readFileSync(file);
    if (stored.readUInt32BE() === checksum(stored.subarray(4))) cachedData = stored.subarray(4);
  } catch {
    // This is the first run.
  }
  const script = new Script(source.toString(), { filename, ...(cachedData && { cachedData }) });
  const isCached = cachedData !== undefined && script.cachedDataRejected !== true;
  // In a long run, V8 drops code that hasn't run lately. Without the script's top level, a cache would still be
  // accepted, and every later run would parse the whole script.
  if (!isCached) setFlagsFromString('--no-flush-bytecode');
  return {
    script,
    keep() {
      if (isCached) return;
      // The cache is valid only under the flags that it is taken with.
      setFlagsFromString('--flush-bytecode');
      try {
        mkdirSync(folder, { recursive: true, mode: 0o700 });
        const data = script.createCachedData();
        const header = Buffer.alloc(4);
        header.writeUInt32BE(checksum(data));
        replaceFile(file, Buffer.concat([header, data]), { durable: false });
      } catch {
        // Without a cache, the next start is only slower.
      }
    },
  };
}
