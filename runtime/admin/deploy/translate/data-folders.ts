// Turns mounts such as `./data:/data` into named volumes. Compose would create that folder for the service to fill.

import { extname, isAbsolute, relative, sep } from 'node:path';
import { objectName } from './context.ts';
import type { Findings, Surroundings } from './context.ts';
import type { Mount, Project } from './project.ts';

/** Only for a folder of the project that has no files. One that has become a volume stays one, whatever it holds here. */
export function withDataVolumes(
  project: Project,
  { directory, claims, read }: Surroundings,
  findings: Findings,
): Project {
  const binds = Object.values(project.services).flatMap(({ volumes = [] }) =>
    volumes.filter(({ type }) => type === 'bind'),
  );
  function volumeFor(source: string): string | undefined {
    const path = relative(directory, source),
      name = `folder-${path.replaceAll(sep, '-')}`;
    if (path === '' || path.startsWith('..') || isAbsolute(path)) return undefined;
    if (claims.has(objectName(name))) return name;
    const isWritten = binds.some((bind) => bind.source === source && bind.read_only !== true);
    const isNested = binds.some(
      ({ source: other = '' }) => other.startsWith(source + sep) || source.startsWith(other + sep),
    );
    // With an extension, it is more likely a file that the user has forgotten.
    return isWritten && !isNested && extname(path) === '' && read(source).length === 0 ? name : undefined;
  }
  function converted(service: string, mount: Mount): Mount {
    const source = mount.type === 'bind' ? volumeFor(mount.source ?? '') : undefined;
    if (source === undefined) return mount;
    findings.warn(
      `services.${service}.volumes`,
      `${mount.target} is the volume ${objectName(source)} in the cluster, not ${mount.source} here`,
    );
    return { ...mount, type: 'volume', source, volume: { nocopy: true } };
  }
  const services = Object.entries(project.services).map(([name, service]) => [
    name,
    { ...service, volumes: service.volumes?.map((mount) => converted(name, mount)) ?? [] },
  ]);
  return { ...project, services: Object.fromEntries(services) };
}
