// The layer that all programs' images share: this computer's Node.js, a few of its tools, their libraries and the launcher.

import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { basename, dirname, extname, join } from 'node:path';
import { promisify } from 'node:util';
import { messageOf } from '../../../sdk/environment.ts';
import { joinedScript } from '../../programs/bindings/script.ts';
import { BadInput } from '../../world/artefact.ts';
import type { Entries } from './archive.ts';
import { imagePaths, savedOptionsVariable, searchPath } from './paths.ts';

/** For probes and hooks. These are the ones that the simulator understands. */
export const tools = ['sh', 'env', 'cat', 'ls', 'stat', 'test', '[', 'sleep', 'true', 'false'];

/** Loaded on demand, by an older glibc for names or by native addons, so `ldd` may not list them. */
const lateLibraries = [
  'libnss_files.so.2',
  'libnss_dns.so.2',
  'libresolv.so.2',
  'libdl.so.2',
  'libpthread.so.0',
  'librt.so.1',
];

const settingsFiles = {
  '/etc/passwd': 'root:x:0:0::/root:/bin/sh\nnode:x:1000:1000::/root:/bin/sh\nnobody:x:65534:65534::/:/bin/false\n',
  '/etc/group': 'root:x:0:\nnode:x:1000:\nnogroup:x:65534:\n',
  '/etc/nsswitch.conf': 'passwd: files\ngroup: files\nhosts: files dns\n',
};

const run = promisify(execFile);

/** Node.js brings its own root certificates and time zones. */
export async function nodeLayerEntries(): Promise<Entries> {
  const programs = new Map([['node', process.execPath], ...tools.map((name) => [name, findTool(name)] as const)]);
  await run(findTool('env'), ['-S', 'true']).catch(() => {
    throw new BadInput("a program's image needs an `env` that knows -S; install coreutils");
  });
  const entries = await libraryEntries([...programs.values()]);
  for (const [name, source] of programs) {
    const target = join(imagePaths.programs, name);
    entries.set(target, { kind: 'copy', source, mode: 0o755 });
    for (const folder of ['/bin', '/usr/bin']) entries.set(join(folder, name), { kind: 'link', target });
  }
  for (const [path, text] of Object.entries(settingsFiles)) entries.set(path, { kind: 'text', text, mode: 0o644 });
  for (const path of ['/tmp', '/var/tmp', '/root']) entries.set(path, { kind: 'folder' });

  const launcher = joinedScript(new URL(`./launcher${extname(import.meta.url)}`, import.meta.url));
  entries.set(imagePaths.launcher, { kind: 'text', text: `${launcher}(require);\n`, mode: 0o644 });
  const saveOptions = `-u NODE_OPTIONS ${savedOptionsVariable}=\${NODE_OPTIONS}`;
  const start = `#!${imagePaths.programs}/env -S ${saveOptions} ${imagePaths.programs}/node ${imagePaths.launcher}\n`;
  entries.set(imagePaths.start, { kind: 'text', text: start, mode: 0o755 });
  entries.set('/usr/local/bin/node', { kind: 'link', target: imagePaths.start });
  return entries;
}

function findTool(name: string): string {
  const folders = [...searchPath.split(':'), ...(process.env['PATH'] ?? '').split(':').filter(Boolean)];
  const found = folders.map((folder) => join(folder, name)).find((path) => existsSync(path));
  if (found === undefined) throw new BadInput(`a program's image needs \`${name}\`; install coreutils`);
  return found;
}

/** All go beside the C library, where the loader finds them without a cache. */
async function libraryEntries(programs: readonly string[]): Promise<Entries> {
  const listing = await run('ldd', programs).then(
    ({ stdout }) => stdout,
    // It fails if one of them is linked statically, and still lists the others.
    (error: { stdout?: string; code?: unknown }) => {
      if (typeof error.code === 'number') return error.stdout ?? '';
      throw new BadInput(`cannot list the libraries of ${process.execPath} with ldd: ${messageOf(error)}`);
    },
  );
  const found = [...listing.matchAll(/^\s+(?:(\S+) => )?(\/.*) \(0x/gm)].map(([, name, source = '']) => ({
    name: name ?? source,
    source,
  }));
  const folder = dirname(found.find(({ name }) => name.startsWith('libc.'))?.source ?? '/lib/libc.so');
  const late = lateLibraries.map((name) => ({ name, source: join(folder, name) }));
  const entries: Entries = new Map();
  for (const { name, source } of [...late.filter((each) => existsSync(each.source)), ...found]) {
    // Programs name the loader by its whole path.
    entries.set(name.startsWith('/') ? name : join(folder, basename(name)), { kind: 'copy', source, mode: 0o755 });
  }
  return entries;
}
