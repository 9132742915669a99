// Keeps a command from stopping a service of release 0.4.0 whose data exists only inside its container.

import { computer } from '../../client/computer.ts';
import { pathsInContainers } from '../deploy/container-data.ts';
import { createImageReader } from '../deploy/images/image-configs.ts';
import { askCluster } from '../deploy/surroundings.ts';
import { notesOf } from '../deploy/translate/deployed.ts';
import type { LiveProject, LiveService } from './project.ts';

const pullMsMax = 10 * 60_000;

/** `wayOut` ends the message. */
export async function refuseContainerLosses(
  { client, endpoint, namespace, file }: LiveProject,
  services: readonly LiveService[],
  wayOut: string,
): Promise<void> {
  const old = services.flatMap(({ name, workloads }) =>
    workloads.filter((each) => notesOf(each)?.config === undefined).map((workload) => ({ name, workload })),
  );
  if (old.length === 0) return;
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
  if (lines.length > 0) throw new Error([...lines, wayOut].join('\n'));
}
