// The volumes of a project as the file and `shoal deploy` see them: each one's claim, and where Compose keeps it.

import { resolve } from 'node:path';
import { at, listAt, textAt } from '../../../cluster/objects/fields.ts';
import { computer } from '../../client/computer.ts';
import { openCompose, withAllProfiles } from '../deploy/compose/compose.ts';
import { kinds } from '../deploy/live/installed.ts';
import { inspectLocal } from '../deploy/images/local-images.ts';
import { folderOf, isInside } from '../deploy/changes/nested-claims.ts';
import { listIfAllowed } from '../deploy/preflight/preflight.ts';
import type { Request } from '../deploy/request.ts';
import { claimsIn } from '../deploy/situation.ts';
import { settleClass } from '../deploy/preflight/storage-class.ts';
import { lookAround, withAnswers } from '../deploy/prepare.ts';
import { objectName } from '../deploy/translate/context.ts';
import type { Manifest } from '../deploy/translate/context.ts';
import { containerIn, viewsOf } from '../deploy/translate/deployed.ts';
import { gpuPlacementOf } from '../deploy/translate/gpus.ts';
import { isNfs } from '../deploy/translate/nfs.ts';
import { cleanPath, isBelow, spelled } from '../deploy/translate/paths.ts';
import { imageNameOf } from '../deploy/translate/project.ts';
import { namespaceOf, translate } from '../deploy/translate/translate.ts';
import { unnamedTargetsOf } from '../deploy/translate/volumes.ts';
import type { LiveProject, ProjectFlags } from './project.ts';

export interface ProjectVolume {
  /** What the user may call it. Messages use the first. */
  readonly names: readonly string[];
  readonly claim: string;
  /** Undefined for an external volume that exists. */
  readonly manifest: Manifest | undefined;
  /** The pod spec of a service that mounts it. */
  readonly user: unknown;
  readonly gpuPlacement: Readonly<Record<string, string>>;
  readonly home: Home;
  /** Only services of profiles that are not active mount it. */
  readonly isOptional: boolean;
}

export type Home =
  | { readonly type: 'volume'; readonly name: string }
  | { readonly type: 'folder'; readonly path: string }
  | { readonly type: 'anonymous'; readonly service: string; readonly target: string; readonly replica: number };

const pullMsMax = 10 * 60_000;

/**
 * The volumes of every profile, an outer folder before those inside it. `importing` is undefined for an export. For an
 * import, the folder that `asked` names counts as a volume even if `shoal deploy` would copy its files.
 */
export async function projectVolumes(
  live: LiveProject,
  flags: ProjectFlags,
  asked: string | undefined,
  importing?: Pick<Request, 'ask' | 'choices'>,
): Promise<{ volumes: ProjectVolume[]; all: ProjectVolume[]; leftOut: string[] }> {
  const { client, namespace } = live,
    compose = live.compose ?? (await openCompose(flags)),
    active = await compose.read();
  const project = await withAllProfiles(compose, active),
    paths = asked === undefined ? [] : [resolve(asked), resolve(compose.directory, asked)];
  const services: string[] = [];
  // The image of a profile that the user has never run isn't pulled just to read it.
  for (const name of Object.keys(project.services))
    if (name in active.services || (importing && (await inspectLocal(imageNameOf(project, name))))) services.push(name);
  const request = {
    ...importing,
    compose,
    project,
    namespace,
    services,
    asVolume: (path: string) => paths.includes(path),
    timeoutMs: pullMsMax,
    step: computer().console.error,
  };
  const { facts, surroundings: seen } = await lookAround(client, request);
  const draft = translate({ ...active, name: namespace }, { ...seen, createsExternal: true }),
    refusal = draft.refusals.find((text) => draft.keyOf(text).startsWith('volumes.'));
  if (refusal !== undefined) throw new Error(refusal);
  if (importing && (await client.get(namespaceOf(live))) === null) await client.create(namespaceOf(live));
  const { className } = importing && facts.choice.isTentative ? await settleClass(client, namespace) : facts.choice;
  const surroundings = { ...(await withAnswers(client, request, seen)), createsExternal: true, className };
  const { plan, doubts, refusals, keyOf } = translate({ ...project, name: namespace }, surroundings);

  const found = new Map<string, ProjectVolume>(),
    inherited: string[] = [];
  for (const service of new Set([active, project].flatMap((each) => Object.keys(each.services)))) {
    const workloads = plan.units
      .flatMap(({ workload }) => viewsOf(workload))
      .filter((each) => textAt(containerIn(each), 'name') === objectName(service));
    for (const [index, workload] of workloads.entries())
      for (const { claim, target, subPath } of claimsIn(workload)) {
        const manifest = plan.claims.find(({ metadata }) => metadata.name === claim),
          folder = folderOf(manifest);
        const { source } =
          project.services[service]?.volumes?.find((each) => cleanPath(each.target) === cleanPath(target)) ?? {};
        if (refusals.some((text) => keyOf(text).startsWith(`volumes.${source}.`))) continue;
        const home: Home =
          folder !== undefined
            ? { type: 'folder', path: resolve(compose.directory, folder) }
            : source
              ? { type: 'volume', name: project.volumes?.[source]?.name ?? source }
              : { type: 'anonymous', service, target, replica: index + 1 };
        const own = home.type === 'folder' ? [spelled(folder ?? ''), home.path] : source ? [source] : [];
        // An import replaces the whole volume, so the mount of a part is no name for it.
        const known = found.get(claim),
          names = [...(known?.names ?? own), ...(index === 0 && subPath === '' ? [`${service}:${target}`] : []), claim];
        if (
          (known?.home ?? home).type !== 'anonymous' &&
          unnamedTargetsOf(project.services[service], workload).includes(target)
        )
          inherited.push(
            `${service} has ${names[0]} at ${target} only because the file once mounted it there; add that mount, or a new container of Compose gets an empty volume`,
          );
        const user = at(workload, 'spec.template.spec');
        const gpuPlacement = gpuPlacementOf(workload);
        found.set(claim, {
          claim,
          home,
          user,
          gpuPlacement,
          manifest,
          isOptional: !(service in active.services),
          ...known,
          names,
        });
      }
  }
  const depthOf = ({ manifest }: ProjectVolume): number =>
    plan.claims.filter((outer) => isInside(manifest, outer)).length;
  const all = [...found.values()].sort((a, b) => depthOf(a) - depthOf(b)),
    shared = new Set<ProjectVolume>();
  for (const volume of all) if (await isExport(live, volume, importing !== undefined)) shared.add(volume);
  const stays = ({ names }: ProjectVolume): string => `${names[0]} is an NFS export, whose files stay on their server`;
  if (asked === undefined) {
    const copied = new Set(doubts.filter(({ service }) => service in active.services).map(({ path }) => spelled(path)));
    const leftOut = [
      ...[...shared].map(stays),
      ...(importing ? [] : inherited),
      ...(importing ? [...copied] : []).map(
        (path) =>
          `${path}: left out, because \`up\` copies its files as configuration; import it by name if a service writes to it`,
      ),
    ];
    return { volumes: all.filter((each) => !shared.has(each)), all, leftOut };
  }
  for (const spelling of [asked, ...paths, asked.replace(/\/+$/, '')]) {
    const match = all.find(({ names }) => names[0] === spelling) ?? all.find(({ names }) => names.includes(spelling));
    if (match !== undefined && shared.has(match))
      throw new Error(`${stays(match)}; copy them there, or with \`shoal compose cp\``);
    if (match !== undefined) return { volumes: [match], all, leftOut: [] };
  }
  const holder = all.findLast(({ home }) => home.type === 'folder' && paths.some((path) => isBelow(path, home.path)));
  if (holder !== undefined) throw new Error(`${asked} is part of the volume ${holder.names[0]}; name that`);
  throw new Error(
    `the project has no volume ${asked}; it has ${all.map(({ names }) => names[0]).join(', ') || 'none'}`,
  );
}

/** An external claim may be bound to an export too. Reading that one does no harm. */
async function isExport(
  { client, namespace }: LiveProject,
  { claim, manifest }: ProjectVolume,
  isWritten: boolean,
): Promise<boolean> {
  if (manifest !== undefined || !isWritten) return isNfs(manifest);
  const live = await client.get({ ...kinds.claim, metadata: { name: claim, namespace } });
  const volumes = await listIfAllowed(client, { apiVersion: 'v1', kind: 'PersistentVolume' });
  // A colleague can't see the volume, but only network storage is made by hand for many nodes.
  if (volumes === null)
    return textAt(live, 'spec.storageClassName') === '' && listAt(live, 'spec.accessModes').includes('ReadWriteMany');
  return volumes.some(
    (each) => each.metadata.name === textAt(live, 'spec.volumeName') && at(each, 'spec.nfs') !== undefined,
  );
}
