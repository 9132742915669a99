// `shoal compose history`: the project's releases, newest first.

import { stripVTControlCharacters } from 'node:util';
import { rollbackTargetOf, statusOf } from '../../../cluster/objects/records/projects/releases.ts';
import type { Operation } from '../../../cluster/objects/records/projects/releases.ts';
import { listPoints } from '../../admin/backup/points.ts';
import { findProject } from '../../admin/compose/project.ts';
import type { ProjectFlags } from '../../admin/compose/project.ts';
import { readReleases } from '../../admin/deploy/releases/release-store.ts';
import { filesIn, profilesIn } from '../../admin/deploy/sources/record.ts';
import { computer } from '../../client/computer.ts';
import { table } from '../../client/table.ts';

export interface HistoryFlags extends ProjectFlags {
  readonly output: 'text' | 'json';
}

export async function history(flags: HistoryFlags): Promise<void> {
  const project = await findProject(flags);
  const [all, { points }] = await Promise.all([readReleases(project.client, project.namespace), listPoints(project)]);
  const { log } = computer().console;
  const releases = all.releases
    .toReversed()
    .map((release) => ({
      number: release.number,
      status: statusOf(all, release),
      startedAt: release.startedAt ?? null,
      deployedAt: release.deployedAt ?? null,
      user: release.user ?? null,
      commit: release.commit ?? null,
      basedOn: release.basedOn ?? null,
      failure: release.failure ?? null,
      files: filesIn(release.units),
      profiles: profilesIn(release.units),
      images: release.images,
      migrations: release.migrations,
      points: release.points.map(({ name }) => ({
        name,
        state: points.find((each) => each.name === name)?.phase ?? 'gone',
      })),
    }));
  const rollbackTarget = rollbackTargetOf(all) ?? null;
  if (flags.output === 'json') {
    const { kind, phase, target, point = null } = all.operation ?? {};
    const operation = kind === undefined ? null : { kind, phase, target, point };
    const { name, namespace } = project;
    const summary = { project: name, namespace, current: all.current ?? null, rollbackTarget, operation, releases };
    return log(JSON.stringify(summary, null, 2));
  }
  if (releases.length === 0) return log(`The project ${project.name} has no releases.`);

  const rows = releases.flatMap((release) => {
    const images = release.images.map(({ service, image }) => `${service}: ${shortImage(image)}`);
    const ownPoints = release.points.map(({ name, state }) => (state === 'stored' ? name : `${name} (${state})`));
    const time = (release.startedAt ?? release.deployedAt)?.replace(/\.\d+Z$/, 'Z') ?? '-';
    const first = [`${release.number}`, time, release.status, release.migrations.join(', ') || '-'];
    return Array.from({ length: Math.max(1, images.length, ownPoints.length) }, (_, line) => [
      ...(line === 0 ? first : first.map(() => '')),
      ownPoints[line] ?? (line === 0 ? '-' : ''),
      images[line] ?? '',
      ...(line === 0 ? [release.user ?? '-', shortCommit(release.commit ?? '-')] : ['', '']),
    ]);
  });
  const lines = [
    table(['RELEASE', 'TIME', 'STATUS', 'MAY MIGRATE', 'POINT WHEN LEFT', 'IMAGES', 'USER', 'COMMIT'], rows),
    ...releases.flatMap(({ number, failure }) => (failure === null ? [] : `Release ${number}: ${failure}`)),
    ...releases.flatMap(({ number, basedOn }) =>
      basedOn === null ? [] : `Release ${number} is release ${basedOn} with newer stored values.`,
    ),
    ...releases.filter(({ number }) => number === all.current).flatMap(describeSources),
    ...(all.operation === undefined ? [] : [describeOperation(all.operation)]),
    ...(rollbackTarget === null ? [] : [`\`shoal deploy --rollback\` leads to release ${rollbackTarget}.`]),
  ];
  log(stripVTControlCharacters(lines.join('\n')));
}

/** A project of one file has nothing that a deployer could leave out. */
function describeSources({
  number,
  files,
  profiles,
}: {
  number: number;
  files: string[];
  profiles: string[];
}): string[] {
  if (files.length <= 1 && profiles.length === 0) return [];
  const withProfiles = profiles.length === 0 ? '' : `, with the profiles ${profiles.join(', ')}`;
  return [`Release ${number} was made from ${files.join(', ')}${withProfiles}.`];
}

/** Keeps enough of the digest to tell two builds of one tag apart. */
const shortImage = (image: string): string => image.replace(/@sha256:([0-9a-f]{12})[0-9a-f]+$/, '@$1');

const shortCommit = (commit: string): string => commit.replace(/^([0-9a-f]{8})[0-9a-f]+/, '$1');

function describeOperation({ kind, phase, target }: Operation): string {
  const subjects = {
    deploy: `The deployment of release ${target}`,
    rollback: `The rollback to release ${target}`,
    dataRollback: `The rollback to release ${target} with its data`,
  };
  const hasFailed = phase === 'deployFailed' || phase === 'rollbackFailed';
  return `${subjects[kind]} ${hasFailed ? 'has failed' : 'is under way, or was interrupted'}.`;
}
