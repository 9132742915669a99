// Decides which claim holds the data of each mount: named volumes, folders such as `./data`, and unnamed volumes.
//
// A claim is found by the source that its annotation records, never by its name, so two mounts get the same claim
// exactly when Compose would give them the same data. Claims of release 0.4.0 have no annotation, and are adopted by name.

import { basename, extname, isAbsolute, posix, relative, sep } from 'node:path';
import { at, fieldsOf, numberAt } from '../../../../cluster/objects/fields.ts';
import { hashOf, objectName, serviceLabel } from './context.ts';
import type { Findings, LocalFile, Surroundings } from './context.ts';
import { dataMountsOf, notesOf } from './deployed.ts';
import { nodeOf } from './placement.ts';
import type { ComposeService, Mount, Project, Volume } from './project.ts';

/** Every mount of data becomes one of the type `volume`, whose declaration has its claim, or of the type `node`. */
export function withClaims(project: Project, surroundings: Surroundings, findings: Findings): Project {
  const { directory, claims, read, workloads = [] } = surroundings;
  const volumes: Record<string, Volume> = Object.create(null);
  const mounts = Object.values(project.services).flatMap((service) => service.volumes ?? []),
    binds = mounts.filter(({ type }) => type === 'bind');
  const keyOfClaim = (claim: string): string | undefined =>
    Object.keys(volumes).find((key) => volumes[key]?.claim === claim);
  const isAdoptable = (claim: string): boolean =>
    claims.has(claim) && claims.get(claim)?.source === undefined && keyOfClaim(claim) === undefined;
  const claimsOf = (source: string): string[] =>
    [...claims.keys()].filter((each) => claims.get(each)?.source === source);
  const claimAt = (workload: string, target: string): string | undefined =>
    dataMountsOf(workloads.find(({ metadata }) => metadata.name === workload)).find(
      (mount) => cleanPath(mount.target) === cleanPath(target),
    )?.claim || undefined;

  /** Returns the volume's key. Without `found`, it gets a new claim unless this source already has one. */
  function declare(key: string, found: string | undefined, volume: Volume): string {
    const known =
      found === undefined
        ? Object.keys(volumes).find((each) => volumes[each]?.source === volume.source)
        : keyOfClaim(found);
    if (known !== undefined) {
      volumes[known] = { ...volume, ...volumes[known], 'x-shoal': volumes[known]?.['x-shoal'] ?? volume['x-shoal'] };
      return known;
    }
    const isTaken = Object.keys(volumes).some((each) => objectName(each) === objectName(key));
    const unique = `${objectName(key).slice(0, 37)}-${hashOf(volume.source ?? key)}`,
      free = isTaken ? unique : key;
    const claim = found ?? (claims.has(objectName(free)) || keyOfClaim(objectName(free)) ? unique : objectName(free));
    const byName = used.has(claim) ? undefined : project.volumes?.[claim]?.['x-shoal'];
    volumes[free] = { ...volume, claim, 'x-shoal': volume['x-shoal'] ?? byName };
    return free;
  }

  function namedVolume(key: string): string {
    const declared = project.volumes?.[key] ?? {},
      { external, name = external ? key : `${project.name}_${key}` } = declared;
    const source = `volume:${name}`,
      own = [...claimsOf(source), ...claimsOf(`external:${name}`)],
      usual = objectName(key);
    if (external && surroundings.createsExternal && !claims.has(name) && own.length === 0)
      return declare(key, undefined, { ...declared, external: false, source: `external:${name}` });
    if (external) return declare(key, claims.has(name) ? name : (own[0] ?? name), declared);
    return declare(key, own.includes(usual) || isAdoptable(usual) ? usual : own[0], { ...declared, source });
  }

  /** A folder that has become a volume stays one, whatever it holds here. */
  function folderVolume(
    service: string,
    { source: path = '', target, 'x-shoal': extension }: Mount,
  ): string | undefined {
    const inProject = relative(directory, path).replaceAll(sep, '/'),
      key = `folder-${inProject.replaceAll('/', '-')}`;
    const source = `folder:${inProject}`,
      pathHash = hashOf(path),
      mounted = claimAt(objectName(service), target) ?? '';
    const isInside = inProject !== '' && !inProject.startsWith('..') && !isAbsolute(inProject);
    // Release 0.4.0 sometimes took a parent for the project's folder, which made the name longer.
    const wasThisFolder = mounted.startsWith('folder-') && mounted.endsWith(objectName(key).slice('folder'.length));
    const found =
      [...claims.keys()].find((each) => claims.get(each)?.pathHash === pathHash) ??
      claimsOf(source).find((each) => !binds.some((bind) => hashOf(bind.source) === claims.get(each)?.pathHash)) ??
      (isInside ? [...(wasThisFolder ? [mounted] : []), objectName(key)].find(isAdoptable) : undefined);
    const isAsked =
      surroundings.asVolume?.(path) === true || binds.some((bind) => bind.source === path && 'x-shoal' in bind);
    const isDeclared = Object.values(volumes).some((each) => each.pathHash === pathHash);
    if (found === undefined && !isAsked && !isDeclared && !(isInside && holdsData(path, target))) return undefined;
    return declare(key, found, { source, pathHash, 'x-shoal': extension });
  }

  /** Other folders are configuration or source code, which is copied. */
  function holdsData(path: string, target: string): boolean {
    const isWritten = binds.some((bind) => bind.source === path && bind.read_only !== true);
    const isNested = binds.some(({ source = '' }) => source.startsWith(path + sep) || path.startsWith(source + sep));
    if (!isWritten || isNested) return false;
    const files = read(path);
    if (typeof files === 'string') {
      const isMasked = mounts.some((mount) => isUnnamed(mount) && mount.target.startsWith(posix.join(target, '/')));
      return surroundings.isFolder?.(path) === true && !isMasked;
    }
    // With an extension, a missing path is more likely a file that the user has forgotten.
    return files.length === 0
      ? extname(path) === '' || surroundings.isFolder?.(path) === true
      : files.every(isPlaceholder);
  }

  function converted(name: string, service: ComposeService, mount: Mount): Mount {
    const { type, source = '', target } = mount;
    if (type === 'volume' && source !== '') {
      if ('x-shoal' in mount) findings.refuse(`services.${name}.volumes`, `move x-shoal to the volume ${source}`);
      return { ...mount, source: keys.get(source) ?? source };
    }
    if (type !== 'bind') return mount;
    const isOfNode = nodeOf(service) !== undefined && surroundings.absolutePaths?.has(source) === true;
    if (isOfNode && !source.endsWith('.sock') && !`${source}${sep}`.startsWith(directory + sep))
      return { ...mount, type: 'node' };
    const key = folderVolume(name, mount);
    return key === undefined ? mount : { ...mount, target, type: 'volume', source: key, volume: { nocopy: true } };
  }

  /** As in Compose, an unnamed volume is whatever the container before it had at that path. */
  function ownVolumes(name: string, service: ComposeService): Mount[][] {
    const unnamed =
      surroundings.dropsUnnamedVolumes === true ? [] : unnamedMountsOf(service, surroundings.configOf?.(name)?.volumes);
    if (unnamed.length === 0) return [];
    return Array.from({ length: Math.max(1, replicasOf(name, service)) }, (_, index) =>
      unnamed.map((mount) => {
        const workload = workloadName(name, index),
          source = `anonymous:${workload}:${mount.target}`;
        const inherited = claimAt(workload, mount.target) ?? '',
          found = claims.has(inherited) ? inherited : claimsOf(source)[0];
        const { source: known = found === undefined ? source : undefined, pathHash } = claims.get(found ?? '') ?? {};
        const key = objectName(`${workload}-${posix.basename(mount.target)}`);
        return { ...mount, source: declare(key, found, { source: known, pathHash, 'x-shoal': mount['x-shoal'] }) };
      }),
    );
  }

  /** Without a number in the file, a service keeps the replicas that it was given by hand. */
  function replicasOf(name: string, { deploy, scale }: ComposeService): number {
    const own = workloads.filter(
      ({ kind, metadata }) => kind === 'Deployment' && metadata.labels?.[serviceLabel] === objectName(name),
    );
    const byHand = own.some((each) => notesOf(each)?.replicasAreFromFile) ? [] : own;
    return deploy?.replicas ?? scale ?? byHand.reduce((sum, each) => sum + (numberAt(each, 'spec.replicas') || 1), 0);
  }

  // Named volumes go first, so that they get the plain names.
  const used = new Set(mounts.flatMap(({ type, source }) => (type === 'volume' && source ? source : [])));
  const keys = new Map([...used].map((key) => [key, namedVolume(key)]));
  const services = Object.entries(project.services)
    .map(
      ([name, service]) =>
        [
          name,
          { ...service, volumes: (service.volumes ?? []).map((mount) => converted(name, service, mount)) },
        ] as const,
    )
    .map(([name, service]) => [name, { ...service, ownVolumes: ownVolumes(name, service) }]);
  return { ...project, volumes, services: Object.fromEntries(services) };
}

/** Replicas that each have volumes of their own are separate workloads. */
export const workloadName = (service: string, index: number): string =>
  index === 0 ? objectName(service) : objectName(`${objectName(service)}-replica-${index + 1}`);

export const isPlaceholder = ({ path }: LocalFile): boolean =>
  /^\.(gitkeep|keep|gitignore|placeholder|empty)$/.test(basename(path));

export const isUnnamed = ({ type, source }: Mount): boolean => type === 'volume' && !source;

export const cleanPath = (path: string): string => posix.resolve('/', path);

export const scratchOf = (service: ComposeService): string[] =>
  [at(fieldsOf(service['x-shoal']), 'scratch') ?? []].flat().map((path) => cleanPath(String(path)));

/** The file's unnamed volumes, and those of the image at whose very path nothing else is mounted. */
export function unnamedMountsOf(service: ComposeService, ofImage: readonly string[] = []): Mount[] {
  const { volumes = [], tmpfs = [], secrets = [], configs = [] } = service;
  const taken = [
    ...volumes.map(({ target }) => target),
    ...tmpfs.map((text) => text.split(':')[0] ?? ''),
    ...[...secrets, ...configs].flatMap(({ target }) => target ?? []),
  ].map(cleanPath);
  const implied = [...new Set(ofImage.map(cleanPath))].filter((path) => !taken.includes(path));
  return [...volumes.filter(isUnnamed), ...implied.map((target) => ({ type: 'volume', target }))]
    .map((mount) => ({ ...mount, target: cleanPath(mount.target) }))
    .filter(({ target }) => !scratchOf(service).includes(target));
}
