// `shoal compose cp`: copies by the rules of `docker cp`, with a tar on each side.

import { statSync } from 'node:fs';
import nativePath, { posix } from 'node:path';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { extract, pack } from 'tar-stream';
import { connect, localProgram, outputOf } from '../../admin/compose/programs.ts';
import type { Program } from '../../admin/compose/programs.ts';
import { findProject, podProgram, runningPods } from '../../admin/compose/project.ts';
import type { ProjectFlags } from '../../admin/compose/project.ts';
import { WrongCall } from '../terminal/arguments.ts';

export interface CpFlags extends ProjectFlags {
  readonly archive?: boolean;
  readonly followLink?: boolean;
  readonly index?: number;
}

/** This computer, or a container. */
export interface Side {
  readonly path: string;
  readonly paths: typeof posix;
  readonly tar: Program;
  isFolder(path: string): Promise<boolean>;
}

export const localSide = (path: string): Side => ({
  path,
  paths: nativePath,
  tar: localProgram('tar'),
  isFolder: async (each) => statSync(each, { throwIfNoEntry: false })?.isDirectory() === true,
});

export async function cp(source: string, target: string, flags: CpFlags): Promise<void> {
  const [from, to] = [source, target].map((text) =>
    nativePath.isAbsolute(text) ? null : /^(\w[\w.-]*):(.+)$/s.exec(text),
  );
  const [, service, path] = from ?? to ?? [];
  if (service === undefined || path === undefined || (from && to))
    throw new WrongCall('exactly one of the two paths must be SERVICE:PATH');
  const project = await findProject(flags),
    pods = await runningPods(project, service, flags.index);
  for (const pod of from ? [pods[0]] : pods) {
    const run = podProgram(project, pod);
    const tar: Program = (args, streams) => run(['tar', ...args], streams);
    const isFolder = (each: string): Promise<boolean> => outputOf(run, ['test', '-d', each]).then(Boolean, () => false);
    const remote = { path: path.startsWith('/') ? path : `/${path}`, paths: posix, tar, isFolder };
    await (from ? copy(remote, localSide(target), flags) : copy(localSide(source), remote, flags)).catch(
      (error: Error) => {
        const lacksTar = /"tar".*not found/.test(error.message);
        throw new Error(
          lacksTar
            ? `the image of ${service} has no tar; \`shoal compose data export\` copies a volume without it`
            : `can't copy ${source} to ${target}: ${error.message}`,
        );
      },
    );
  }
}

export async function copy(from: Side, to: Side, flags: Pick<CpFlags, 'archive' | 'followLink'>): Promise<void> {
  const isContents = /(^|[/\\])\.[/\\]?$|^\/$/.test(from.path);
  const name = isContents ? '.' : from.paths.basename(from.path);
  const isInto = to.path === '-' || (await to.isFolder(to.path));
  if (!isInto && (from.path === '-' || (to.path.endsWith('/') && !(await from.isFolder(from.path)))))
    throw new Error(`${to.path} is not a folder`);
  const parent = isContents ? from.path : from.paths.dirname(from.path);
  const packing = ['-c', ...(flags.followLink ? ['-h'] : []), '-f', '-', '-C', parent, name.replace(/^[-@]/, './$&')];
  const owners = flags.archive ? ['--numeric-owner'] : ['-o'];
  const unpacking = ['-x', '-p', ...owners, '-f', '-', '-C', isInto ? to.path : to.paths.dirname(to.path)];
  // An entry for "." would give an existing folder the mode of the source.
  const newName = isInto ? (isContents ? '' : name) : to.paths.basename(to.path);
  await connect(
    (stdout, signal) =>
      from.path === '-'
        ? pipeline(process.stdin, stdout, { end: false, signal })
        : outputOf(from.tar, packing, { stdout, signal }),
    (input, signal) =>
      to.path === '-'
        ? pipeline(input, process.stdout, { end: false, signal })
        : outputOf(to.tar, unpacking, { stdin: from.path === '-' ? input : renamed(input, name, newName), signal }),
    new AbortController().signal,
  );
}

/** Replaces the folder or file at the top of an archive, and lets nothing else through. */
function renamed(input: AsyncIterable<Buffer>, oldName: string, newName: string): AsyncIterable<Buffer> {
  const entries = extract({ filenameEncoding: 'utf8' }),
    output = pack(),
    links = new Set<string>();
  function pathBelowTop(path: string): string {
    const below = posix.relative(posix.join('/top', oldName), posix.join('/top', path)),
      parts = below.split('/');
    if (
      parts[0] === '..' ||
      parts.some((_, count) => count > 0 && links.has(parts.slice(0, count).join('/'))) ||
      links.has('')
    )
      throw new Error(`the archive has a file outside ${oldName}: ${path}`);
    return below;
  }
  async function pump(): Promise<void> {
    for await (const entry of entries) {
      const { type, name, linkname } = entry.header,
        path = pathBelowTop(name);
      if (type === 'symlink') links.add(path);
      const link = type === 'link' && { linkname: posix.join(newName, pathBelowTop(linkname ?? '')) };
      const header = { ...entry.header, name: posix.join(newName, path), ...link, pax: null };
      if (header.name === '.') entry.resume();
      else if (type === 'file') await pipeline(entry, output.entry(header));
      else {
        output.entry(header, '');
        entry.resume();
      }
    }
    output.finalize();
  }
  Promise.all([pipeline(Readable.from(input), entries), pump()]).catch((error: Error) => output.destroy(error));
  return output;
}
