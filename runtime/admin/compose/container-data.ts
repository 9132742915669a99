// Keeps a command from stopping a service whose data exists only inside its container.

import { strayDatabasesOf } from '../../../cluster/objects/records/projects/stray-databases.ts';
import { computer } from '../../client/computer.ts';
import { pathsInContainers } from '../deploy/container-data.ts';
import { createImageReader } from '../deploy/images/image-configs.ts';
import { mayRun } from '../deploy/live/stop.ts';
import { askCluster } from '../deploy/surroundings.ts';
import { notesOf } from '../deploy/translate/deployed.ts';
import type { LiveProject, LiveService } from './project.ts';
import { isProtectedProject } from './protection.ts';

const pullMsMax = 10 * 60_000;

/** `wayOut` ends the message. */
export async function refuseContainerLosses(
  project: LiveProject,
  services: readonly LiveService[],
  wayOut: string,
): Promise<void> {
  const lines = [...(await databaseLosses(project, services)), ...(await oldContainerLosses(project, services))];
  if (lines.length > 0) throw new Error([...lines, wayOut].join('\n'));
}

/** The databases that nodes have found outside the services' volumes. A preview's don't count. */
async function databaseLosses({ client, namespace }: LiveProject, services: readonly LiveService[]): Promise<string[]> {
  const lines = services.flatMap(({ name, pods }) =>
    [...new Set(pods.filter(mayRun).flatMap(strayDatabasesOf))].map(
      (path) => `${name} would lose its database ${path}, which is outside its volumes.`,
    ),
  );
  if (lines.length === 0 || !(await isProtectedProject(client, namespace))) return [];
  return [...lines, 'Save the files with `shoal compose cp`, and give their folder a volume.'];
}

/** The files of containers that release 0.4.0 has created. */
async function oldContainerLosses(
  { client, endpoint, namespace, file }: LiveProject,
  services: readonly LiveService[],
): Promise<string[]> {
  const old = services.flatMap(({ name, workloads }) =>
    workloads.filter((each) => notesOf(each)?.config === undefined).map((workload) => ({ name, workload })),
  );
  if (old.length === 0) return [];
  const facts = await askCluster(client, namespace),
    options = { pull: false, mustPull: false, timeoutMs: pullMsMax, step: computer().console.error };
  const looker = { endpoint, pods: facts.pods, readImage: createImageReader(client, facts, options) },
    lines: string[] = [];
  for (const { name, workload } of old)
    for (const { path, mayHoldData } of await pathsInContainers(looker, workload, file?.services[name]))
      if (mayHoldData)
        lines.push(
          `${name} has files in ${path} that exist only in its container, and would be lost. To keep them in a volume:`,
          `  shoal compose cp -a ${name}:${path}/. - | shoal compose data import ${name}:${path} -`,
          `  shoal compose up --force-recreate ${name}`,
        );
  return lines;
}
