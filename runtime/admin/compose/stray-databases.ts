// Stops an import that would leave a database behind, because Docker's container has it outside its volumes.

import { strayDatabasesAmong, strayDatabaseText } from '../../../cluster/objects/records/projects/stray-databases.ts';
import { cleanPath } from '../deploy/translate/paths.ts';
import { scratchOf } from '../deploy/translate/volumes.ts';
import { docker } from './local-places.ts';
import type { DockerContainer } from './local-places.ts';
import type { LiveProject } from './project.ts';

export async function refuseStrayDatabases(
  { name, file }: LiveProject,
  containers: readonly DockerContainer[],
): Promise<void> {
  const lines: string[] = [];
  for (const { Name, Config, Mounts } of containers) {
    const label = (key: string): string => Config.Labels?.[`com.docker.compose.${key}`] ?? '';
    const service = file?.services[label('service')];
    if (service === undefined || label('project') !== name || label('oneoff') === 'True') continue;
    const written = writtenPaths(await docker('container', 'diff', Name), Mounts);
    const paths = strayDatabasesAmong(written, scratchOf(service));
    const [first] = paths;
    if (first === undefined) continue;
    const isMounted = service.volumes?.some(({ target }) => first.startsWith(`${cleanPath(target)}/`)) === true;
    const copy = `Docker's container ${Name.slice(1)} has ${paths.join(', ')} outside its volumes, where an import doesn't look.`;
    if (!isMounted) lines.push(strayDatabaseText(label('service'), paths));
    lines.push(`${copy} Save that with \`docker cp\`, recreate the container with the volume, and copy it back.`);
  }
  if (lines.length > 0) throw new Error([...new Set(lines), 'Nothing was imported.'].join('\n'));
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
