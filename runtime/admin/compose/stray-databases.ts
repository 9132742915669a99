// Stops an import that would leave a database behind, because Docker's container has it outside its volumes.

import { pipeline } from 'node:stream/promises';
import { extract } from 'tar-stream';
import { strayDatabasesAmong, strayDatabaseText } from '../../../cluster/objects/records/projects/stray-databases.ts';
import { cleanPath } from '../deploy/translate/paths.ts';
import { scratchOf } from '../deploy/translate/volumes.ts';
import { docker, dockerProgram } from './local-places.ts';
import type { DockerContainer } from './local-places.ts';
import { connect, outputOf } from './programs.ts';
import type { Program } from './programs.ts';
import type { LiveProject } from './project.ts';

/** Each takes a call of Docker. Any further ones count as written. */
const checkedFilesMax = 50;

export async function refuseStrayDatabases(
  { name, file }: LiveProject,
  containers: readonly DockerContainer[],
): Promise<void> {
  const lines: string[] = [];
  for (const container of containers) {
    const { Name, Config, Mounts } = container;
    const label = (key: string): string => Config.Labels?.[`com.docker.compose.${key}`] ?? '';
    const service = file?.services[label('service')];
    if (service === undefined || label('project') !== name || label('oneoff') === 'True') continue;
    const candidates = writtenPaths(await docker('container', 'diff', Name), Mounts).filter(
      (path) => strayDatabasesAmong([path], scratchOf(service)).length > 0,
    );
    const written = candidates.slice(checkedFilesMax);
    for (const path of candidates.slice(0, checkedFilesMax))
      if (await hasOwnContents(dockerProgram, container, path)) written.push(path);
    const paths = strayDatabasesAmong(written, []);
    const [first] = paths;
    if (first === undefined) continue;
    const isMounted = service.volumes?.some(({ target }) => first.startsWith(`${cleanPath(target)}/`)) === true;
    const copy = `Docker's container ${Name.slice(1)} has ${paths.join(', ')} outside its volumes, where an import doesn't look.`;
    if (!isMounted) lines.push(strayDatabaseText(label('service'), paths));
    lines.push(`${copy} Save that with \`docker cp\`, recreate the container with the volume, and copy it back.`);
  }
  if (lines.length > 0) throw new Error([...new Set(lines), 'Nothing was imported.'].join('\n'));
}

/** `docker diff` also lists folders, and an image's file that was only opened for writing or given another owner. */
export async function hasOwnContents(
  program: Program,
  { Name, Created }: Pick<DockerContainer, 'Name' | 'Created'>,
  path: string,
): Promise<boolean> {
  // An archive has whole seconds.
  const createdMs = Math.floor(Date.parse(Created) / 1_000) * 1_000;
  let isOwn: boolean | undefined;
  async function readFirstHeader(input: AsyncIterable<Buffer>): Promise<void> {
    const archive = extract().on('entry', (header, entry, next) => {
      isOwn ??= header.type === 'file' && header.size !== 0 && Number(header.mtime) >= createdMs;
      entry.on('end', next).resume();
    });
    await pipeline(input, archive);
  }
  const copying = connect(
    (stdout, signal) => outputOf(program, ['container', 'cp', `${Name.slice(1)}:${path}`, '-'], { stdout, signal }),
    readFirstHeader,
    new AbortController().signal,
  );
  // A file that can't be read counts. A write-ahead log may have gone meanwhile, with its rows now in the database.
  return copying.then(
    () => isOwn ?? true,
    () => true,
  );
}

/** The output of `docker diff` also lists mount points, such as that of a database file which is mounted by itself. */
export function writtenPaths(diff: string, mounts: DockerContainer['Mounts']): string[] {
  const isMounted = (path: string): boolean =>
    mounts.some(({ Destination }) => `${path}/`.startsWith(`${cleanPath(Destination)}/`));
  return diff
    .split('\n')
    .filter((line) => /^[AC] /.test(line))
    .map((line) => line.slice(2))
    .filter((path) => !isMounted(path));
}
