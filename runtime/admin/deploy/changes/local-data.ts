// Looks for data that Compose would give to a volume that is about to start empty in the cluster.

import { join } from 'node:path';
import type { Client } from '../../../../sdk/client.ts';
import { succeed } from '../succeed.ts';
import { kinds } from '../live/installed.ts';
import { readLocal } from '../compose/local-files.ts';
import { listIfAllowed } from '../preflight/preflight.ts';
import { readReleases } from '../releases/release-store.ts';
import { deployedUnits } from '../releases/releases.ts';
import { claimsIn } from '../situation.ts';
import { sourceAnnotation } from '../translate/context.ts';
import type { Manifest } from '../translate/context.ts';
import { isPlaceholder } from '../translate/folders.ts';
import { spelled } from '../translate/paths.ts';

/** A volume in the user's Docker is only a warning, since it is more often for development than the real one. */
export async function dataElsewhere(
  client: Client,
  newClaims: readonly Manifest[],
  { project, directory }: { readonly project: string; readonly directory: string },
): Promise<{ risks: string[]; warnings: string[] }> {
  const risks: string[] = [],
    warnings: string[] = [];
  if (newClaims.length === 0) return { risks, warnings };
  const docker = (...args: string[]): Promise<string> =>
    succeed(['docker', ...args]).then(
      ({ output }) => output.trim(),
      () => '',
    );
  const others = (await listIfAllowed(client, kinds.claim)) ?? [];
  const deployed = deployedUnits(await readReleases(client, newClaims[0]?.metadata.namespace ?? ''));
  const deleted = deployed.flatMap(({ workload }) => claimsIn(workload)).map(({ claim }) => claim);
  for (const { metadata } of newClaims) {
    const source = metadata.annotations?.[sourceAnnotation] ?? '',
      [kind, name = ''] = source.split(/:(.*)/);
    const starts = `the volume ${metadata.name} starts empty`,
      advice = deleted.includes(metadata.name)
        ? "the cluster's own volume was deleted, and that copy may be much older"
        : `\`shoal compose data import ${metadata.name}\` brings it`;
    const twin = others.find((each) => each.metadata.annotations?.[sourceAnnotation] === source);
    if (kind === 'nfs') {
      if (twin !== undefined)
        risks.push(
          `the volume ${metadata.name} is the NFS export ${name}, whose files the project ${twin.metadata.namespace} uses too`,
        );
    } else if (kind === 'folder') {
      const files = readLocal(join(directory, name), directory);
      if (typeof files === 'string' || !files.every(isPlaceholder))
        risks.push(`${starts}, without what ${spelled(name)} holds here; ${advice}`);
    } else if (kind === 'volume') {
      if (twin !== undefined)
        risks.push(
          `${starts}: the project ${twin.metadata.namespace} has the volume ${name}, and projects can't share one`,
        );
      if ((await docker('volume', 'inspect', '--format={{.Name}}', '--', name)) !== '')
        warnings.push(`${starts}, without the data of your Docker's volume ${name}; ${advice}`);
    } else {
      const [service, target] = name.split(/:(.*)/);
      const filters = [`label=com.docker.compose.project=${project}`, `volume=${target}`].map(
        (each) => `--filter=${each}`,
      );
      if ((await docker('ps', '--all', '--quiet', ...filters)) !== '')
        warnings.push(`${starts}, without the data that ${service} has at ${target} in your Docker; ${advice}`);
    }
  }
  return { risks, warnings };
}
