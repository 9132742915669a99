// Looks for data that Compose would give to a volume that is about to start empty in the cluster.

import { join } from 'node:path';
import { textAt } from '../../../../cluster/objects/fields.ts';
import type { Node } from '../../../../cluster/objects/types.ts';
import type { Client } from '../../../../sdk/client.ts';
import { machineIds } from '../../../host/machine.ts';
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
import { workloadName } from '../translate/volumes.ts';

interface Origin {
  readonly project: string;
  readonly directory: string;
  /** Empty for a user who may not list them. */
  readonly nodes?: readonly Node[];
}

const nameAndProject = '--format={{.Name}} {{index .Labels "com.docker.compose.project"}}';
const serviceName = '--format={{.Label "com.docker.compose.service"}}';

/**
 * A volume in the user's Docker is only a warning, since it is more often for development than the real one. On a node,
 * the project's own volume is likely the real one, unless the project has had that volume in the cluster before.
 */
export async function dataElsewhere(
  client: Client,
  newClaims: readonly Manifest[],
  { project, directory, nodes }: Origin,
): Promise<{ risks: string[]; warnings: string[] }> {
  const risks: string[] = [],
    warnings: string[] = [];
  if (newClaims.length === 0) return { risks, warnings };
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
    const ofOwnData = (): string[] => (!deleted.includes(metadata.name) && isOneOf(nodes) ? risks : warnings);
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
      const [found, owner] = (await docker('volume', 'inspect', nameAndProject, '--', name)).split(' ');
      if (found !== '')
        (owner === project ? ofOwnData() : warnings).push(
          `${starts}, without the data of your Docker's volume ${name}; ${advice}`,
        );
    } else {
      const [service, target] = name.split(/:(.*)/);
      if ((await workloadsInDocker(project, target)).some((each) => each === service))
        ofOwnData().push(`${starts}, without the data that ${service} has at ${target} in your Docker; ${advice}`);
    }
  }
  return { risks, warnings };
}

/** The project's containers that have a volume at `target`, by the names of their workloads in a cluster. */
async function workloadsInDocker(project: string, target: string | undefined): Promise<string[]> {
  const filters = [`--filter=label=com.docker.compose.project=${project}`, `--filter=volume=${target}`];
  const services = (await docker('ps', '--all', serviceName, ...filters)).split('\n').filter(Boolean).sort();
  return services.map((service, index) => workloadName(service, index - services.indexOf(service)));
}

const docker = (...args: string[]): Promise<string> =>
  succeed(['docker', ...args]).then(
    ({ output }) => output.trim(),
    () => '',
  );

/** Whether this computer is one of the nodes. Clones of a disk share a machine ID, but not a boot ID. */
function isOneOf(nodes: readonly Node[] = []): boolean {
  const { bootID } = machineIds();
  return bootID !== '' && nodes.some((node) => textAt(node, 'status.nodeInfo.bootID') === bootID);
}
