// Decides which claim holds the data of each mount: named volumes, folders such as `./data`, and unnamed volumes.
//
// A claim is found by the source that its annotation records, never by its name, so two mounts get the same claim
// exactly when Compose would give them the same data. Claims of release 0.4.0 have no annotation, and are adopted by name.

import { basename, extname, posix, resolve } from 'node:path';
import { sameContent } from '../../../../cluster/canonical.ts';
import { at, fieldsOf, numberAt } from '../../../../cluster/objects/fields.ts';
import { hashOf, objectName, serviceLabel } from './context.ts';
import type { Findings, Surroundings } from './context.ts';
import { dataMountsOf, notesOf } from './deployed.ts';
import type { DataMount } from './deployed.ts';
import { foldersOf, isOfNode } from './folders.ts';
import { nfsExportOf } from './nfs.ts';
import { cleanPath, isBelow, pathFrom } from './paths.ts';
import { tieAdvice } from './placement.ts';
import type { ComposeService, Mount, Project, Volume } from './project.ts';
import { isUnnamed, isGlobal, hookOwnerOf, isJob } from './project.ts';

/** Every mount of data becomes one of the type `volume`, whose declaration has its claim, or of the type `node`. */
export function withClaims(project: Project, surroundings: Surroundings, findings: Findings): Project {
  const { directory, claims, read, workloads = [] } = surroundings;
  const volumes: Record<string, Volume> = Object.create(null);
  const mounts = Object.values(project.services).flatMap((service) => service.volumes ?? []);
  const keyOfClaim = (claim: string): string | undefined =>
    Object.keys(volumes).find((key) => volumes[key]?.claim === claim);
  const isAdoptable = (claim: string): boolean =>
    claims.has(claim) && claims.get(claim)?.source === undefined && keyOfClaim(claim) === undefined;
  const claimsOf = (source: string): string[] =>
    [...claims.keys()].filter((each) => claims.get(each)?.source === source);
  const mountsOf = (workload: string): DataMount[] =>
    dataMountsOf(workloads.find(({ metadata }) => metadata.name === workload));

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
    const share = external ? null : nfsExportOf(declared);
    if (share !== null) {
      const [claim] = claimsOf(share.source);
      // A restore puts an export's files into a volume of the cluster, which has a class.
      const isRestored = claims.get(claim ?? '')?.className || surroundings.original?.isGone === false;
      return declare(key, claim, { ...declared, ...(isRestored && { driver_opts: {} }), source: share.source });
    }
    const source = `volume:${name}`,
      own = [...claimsOf(source), ...claimsOf(`external:${name}`)],
      usual = objectName(key);
    if (external && surroundings.createsExternal && !claims.has(name) && own.length === 0)
      return declare(key, undefined, { ...declared, external: false, source: `external:${name}` });
    if (external) return declare(key, claims.has(name) ? name : (own[0] ?? name), declared);
    // In a copy, a volume still has the original project's prefix.
    const isCopied =
      surroundings.original && name.endsWith(`_${key}`) && claims.get(usual)?.source?.endsWith(`_${key}`);
    return declare(key, own.includes(usual) || isAdoptable(usual) || (isCopied && own.length === 0) ? usual : own[0], {
      ...declared,
      source,
    });
  }

  function folderVolume(path: string, extension: unknown): string {
    const inProject = pathFrom(directory, path),
      found = folders.claimOf(path);
    // Release 0.5.0 put the whole way to a folder outside the project into its name.
    const name = isBelow(path, directory) || found?.startsWith('folder--') ? inProject : basename(path);
    return declare(`folder-${name.replaceAll('/', '-')}`, found, {
      source: `folder:${inProject}`,
      pathHash: hashOf(path),
      hasInner: found === undefined ? folders.of(path).inner.length > 0 : claims.get(found)?.hasInner,
      'x-shoal': extension,
    });
  }

  function converted(name: string, service: ComposeService, mount: Mount): Mount[] {
    const { type, source = '', target, 'x-shoal': extension } = mount,
      key = `services.${name}.volumes`;
    if (type === 'volume' && source !== '') {
      if ('x-shoal' in mount) findings.refuse(key, `move x-shoal to the volume ${source}`);
      return [{ ...mount, source: keys.get(source) ?? source }];
    }
    if (type !== 'bind') return [mount];
    if (isOfNode(service, mount, surroundings)) return [{ ...mount, type: 'node' }];
    const path = resolve(source),
      folder = folders.of(path),
      files = read(path);
    const inVolume = (holder: string, to: string, subpath = '', settings?: unknown): Mount => ({
      ...mount,
      type: 'volume',
      source: folderVolume(holder, settings),
      target: to,
      volume: { nocopy: true, subpath: subpath || undefined },
    });
    // Each path belongs to one volume: a folder inside this one that has a volume of its own gets a nested mount.
    const nested = folder.inner.flatMap((each) => {
      const to = posix.join(target, pathFrom(path, each));
      return service.volumes?.some((other) => cleanPath(other.target) === to) ? [] : inVolume(each, to);
    });
    const { holder } = folder;
    if (holder === undefined) {
      if (extension !== undefined && !sameContent(extension, { kind: 'config' }))
        findings.refuse(key, `${source} is copied, so its x-shoal can only be {kind: config}`, path);
      // The image may yet show that it is data, so a draft must not refuse it as a copy.
      if (folder.isInDoubt && surroundings.isDraft && surroundings.configOf === undefined) return nested;
      const isEmpty = files.length === 0 && folder.inner.length === 0 && surroundings.isFolder?.(path) === true;
      return [isEmpty ? { ...mount, type: 'empty' } : { ...mount, folder }, ...nested];
    }
    if (typeof files !== 'string' && files[0]?.path === '')
      findings.warn(
        key,
        `${source} is part of the volume of ${holder}; for a copy that follows your edits, set x-shoal: {kind: config} on its mount`,
      );
    else if (files.length === 0 && extname(path) !== '' && !surroundings.isFolder?.(path) && !folders.claimOf(holder))
      findings.warn(
        key,
        `${source} is missing, so ${target} becomes a folder; if it should be a file, create it and deploy again`,
      );
    // A deployment asks for consent instead, which printed manifests can't.
    if (surroundings.isPortable && files.length === 0 && !isBelow(path, directory) && !folders.claimOf(holder))
      findings.warn(
        key,
        `${source} has no files here, so it becomes an empty volume. If it is on a node, ${tieAdvice}`,
      );
    return [inVolume(holder, target, pathFrom(holder, path), extension), ...nested];
  }

  /** As in Compose, an unnamed volume is whatever the container before it had at that path. */
  function ownVolumes(name: string, service: ComposeService): Mount[][] {
    const owner = hookOwnerOf(service);
    if (owner !== undefined) return inheritedVolumes(service, owner);
    const unnamed =
      surroundings.isOfRelease04 === true ? [] : unnamedMountsOf(service, surroundings.configOf?.(name)?.volumes);
    if (unnamed.length === 0 || isGlobal(service) || isJob(service)) return [];
    return Array.from({ length: Math.max(1, replicasOf(name, service)) }, (_, index) =>
      unnamed.map((mount) => {
        const workload = workloadName(name, index),
          source = `anonymous:${workload}:${mount.target}`;
        const { claim: inherited = '', subPath = '' } =
          mountsOf(workload).find(({ target }) => cleanPath(target) === mount.target) ?? {};
        const found = claims.has(inherited) ? inherited : claimsOf(source)[0];
        const {
          source: known = found === undefined ? source : undefined,
          pathHash,
          hasInner,
        } = claims.get(found ?? '') ?? {};
        const key = objectName(`${workload}-${posix.basename(mount.target)}`);
        return {
          ...mount,
          ...(found === inherited && subPath !== '' && { volume: { subpath: subPath } }),
          source: declare(key, found, { source: known, pathHash, hasInner, 'x-shoal': mount['x-shoal'] }),
        };
      }),
    );
  }

  /** A hook has the unnamed volumes of its service's first replica, where it mounts nothing else. */
  function inheritedVolumes(hook: ComposeService, owner: string): Mount[][] {
    const [first = []] = ownVolumes(owner, convertedServices.get(owner) ?? {});
    const taken = (hook.volumes ?? []).filter((mount) => !isUnnamed(mount)).map(({ target }) => cleanPath(target));
    const inherited = first.filter(({ target }) => !taken.includes(target));
    return inherited.length === 0 ? [] : [inherited];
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
  const folders = foldersOf(project, surroundings, [...claims.keys()].filter(isAdoptable));
  const convertedServices = new Map(
    Object.entries(project.services).map(([name, service]) => [
      name,
      { ...service, volumes: (service.volumes ?? []).flatMap((mount) => converted(name, service, mount)) },
    ]),
  );
  const services = [...convertedServices].map(([name, service]) => [
    name,
    { ...service, ownVolumes: ownVolumes(name, service) },
  ]);
  return { ...project, volumes, services: Object.fromEntries(services) };
}

/** Replicas that each have volumes of their own are separate workloads. */
export const workloadName = (service: string, index: number): string =>
  index === 0 ? objectName(service) : objectName(`${objectName(service)}-replica-${index + 1}`);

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

/**
 * The targets of a service's anonymous volumes. Empty without the file, since a workload doesn't say which of its
 * mounts the file names.
 */
export const unnamedTargetsOf = (service: ComposeService | undefined, workload: unknown): string[] =>
  service === undefined ? [] : unnamedMountsOf(service, notesOf(workload)?.config?.volumes).map(({ target }) => target);
