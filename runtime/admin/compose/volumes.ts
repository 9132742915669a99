// The volumes of a project as the file and `shoal deploy` see them: each one's claim, and where Compose keeps it.

import { statSync } from 'node:fs';
import { relative, resolve } from 'node:path';
import { at, listAt, textAt } from '../../../cluster/objects/fields.ts';
import { openCompose } from '../deploy/compose.ts';
import { settleClass } from '../deploy/storage-class.ts';
import { lookAround } from '../deploy/prepare.ts';
import { objectName } from '../deploy/translate/context.ts';
import type { Manifest } from '../deploy/translate/context.ts';
import { namespaceOf, translate } from '../deploy/translate/translate.ts';
import type { LiveProject, ProjectFlags } from './project.ts';

export interface ProjectVolume {
  /** What the user may call it. Messages use the first. */
  readonly names: readonly string[];
  readonly claim: string;
  /** Undefined for an external volume that exists. */
  readonly manifest: Manifest | undefined;
  /** The pod spec of a service that mounts it. */
  readonly user: unknown;
  readonly home: Home;
}

export type Home =
  | { readonly type: 'volume'; readonly name: string }
  | { readonly type: 'folder'; readonly path: string }
  | { readonly type: 'anonymous'; readonly service: string; readonly target: string; readonly replica: number };

const pullMsMax = 10 * 60_000;

/** The folder that `asked` names counts as a volume even if `shoal deploy` would copy its files. */
export async function projectVolumes(
  live: LiveProject,
  flags: ProjectFlags,
  asked: string | undefined,
  mayCreate: boolean,
): Promise<ProjectVolume[]> {
  const { client, namespace } = live,
    compose = await openCompose(flags),
    project = live.file ?? (await compose.read());
  const asVolume = (path: string): boolean =>
    asked !== undefined && [resolve(asked), resolve(compose.directory, asked)].includes(path);
  const request = { compose, project, namespace, asVolume, services: Object.keys(project.services) };
  const { facts, surroundings: seen } = await lookAround(client, {
    ...request,
    timeoutMs: pullMsMax,
    step: console.error,
  });
  const surroundings = { ...seen, createsExternal: true };
  const draft = translate({ ...project, name: namespace }, surroundings);
  const refusal = draft.refusals.find((text) => text.startsWith('volumes.'));
  if (refusal !== undefined) throw new Error(refusal);
  if (mayCreate && (await client.get(namespaceOf(draft.plan))) === null) await client.create(namespaceOf(draft.plan));
  const { className } = mayCreate && facts.choice.isTentative ? await settleClass(client, namespace) : facts.choice;
  const { plan } = translate({ ...project, name: namespace }, { ...surroundings, className });

  const volumes = new Map<string, ProjectVolume>();
  for (const [service, { volumes: mounts = [] }] of Object.entries(project.services)) {
    const units = plan.units.filter(({ name }) => name === objectName(service));
    for (const [index, { workload }] of units.entries()) {
      const user = at(workload, 'spec.template.spec');
      for (const mount of listAt(listAt(user, 'containers')[0], 'volumeMounts')) {
        const volume = listAt(user, 'volumes').find((each) => textAt(each, 'name') === textAt(mount, 'name'));
        const claim = textAt(volume, 'persistentVolumeClaim.claimName'),
          target = textAt(mount, 'mountPath');
        if (claim === '') continue;
        const { type, source } =
          mounts.find((each) => each.target.replace(/\/+$/, '') === target.replace(/\/+$/, '')) ?? {};
        const home: Home = !source
          ? { type: 'anonymous', service, target, replica: index + 1 }
          : type === 'bind'
            ? { type: 'folder', path: source }
            : { type: 'volume', name: project.volumes?.[source]?.name ?? source };
        const own = !source ? [] : type === 'bind' ? [`./${relative(compose.directory, source)}`, source] : [source];
        const known = volumes.get(claim);
        volumes.set(claim, {
          claim,
          home,
          user,
          manifest: plan.claims.find(({ metadata }) => metadata.name === claim),
          ...known,
          names: [...(known?.names ?? own), ...(index === 0 ? [`${service}:${target}`] : []), claim],
        });
      }
    }
  }
  if (asked === undefined) return [...volumes.values()];
  const spellings = [asked, resolve(asked), resolve(compose.directory, asked), asked.replace(/\/+$/, '')];
  const all = [...volumes.values()];
  for (const spelling of spellings) {
    const match = all.find(({ names }) => names[0] === spelling) ?? all.find(({ names }) => names.includes(spelling));
    if (match !== undefined) return [match];
  }
  throw new Error(
    `the project has no volume ${asked}; it has ${all.map(({ names }) => names[0]).join(', ') || 'none'}`,
  );
}

/** The folders that the file mounts for writing, but that are not among its `volumes`. */
export function copiedFolders({ file }: LiveProject, volumes: readonly ProjectVolume[]): string[] {
  const paths = Object.values(file?.services ?? {})
    .flatMap((service) => service.volumes ?? [])
    .flatMap(({ type, source, read_only: isReadOnly }) => (type === 'bind' && isReadOnly !== true && source) || []);
  return [...new Set(paths)].filter(
    (path) =>
      !volumes.some(({ home }) => home.type === 'folder' && home.path === path) &&
      statSync(path, { throwIfNoEntry: false })?.isDirectory() === true,
  );
}
