// Gathers what the translation needs to know of the user's computer and of the cluster.

import { textAt } from '../../../cluster/objects/fields.ts';
import type { KubeObject } from '../../../cluster/objects/types.ts';
import type { Client } from '../../../sdk/client.ts';
import type { Compose } from './compose.ts';
import { imageNameOf } from './images.ts';
import { kinds, listInstalled } from './installed.ts';
import { readLocal } from './local-files.ts';
import { addressesInUse } from './preflight.ts';
import { chooseClass } from './storage-class.ts';
import type { ClassChoice } from './storage-class.ts';
import type { Surroundings } from './translate/context.ts';
import type { Project } from './translate/project.ts';

export interface ClusterFacts {
  readonly installed: readonly KubeObject[];
  readonly choice: ClassChoice;
  readonly ingressHasPort80: boolean;
}

export async function askCluster(client: Client, namespace: string): Promise<ClusterFacts> {
  const installed = await listInstalled(client, namespace);
  const [choice, taken] = await Promise.all([chooseClass(client), addressesInUse(client, namespace)]);
  return {
    installed,
    choice,
    ingressHasPort80: taken.get('port 80/TCP')?.startsWith('Service shoal-ingress/') === true,
  };
}

export async function surroundingsOf(
  compose: Compose,
  project: Project,
  { installed, choice, ingressHasPort80 }: ClusterFacts,
): Promise<Surroundings> {
  const variables = new Map<string, string | undefined>(),
    files = new Map<string, ReturnType<typeof readLocal>>();
  const sources = [project.secrets, project.configs].flatMap((each) => Object.values(each ?? {}));
  for (const { environment: name } of sources)
    if (name !== undefined) variables.set(name, await compose.variable(name));
  const byName = <T>(kind: string, pick: (object: KubeObject) => T): Map<string, T> =>
    new Map(installed.filter((each) => each.kind === kind).map((each) => [each.metadata.name, pick(each)]));
  return {
    imageOf: (service) => imageNameOf(project, service),
    directory: compose.directory,
    // What is deployed is what was checked, even if the build changes a file.
    read: (path) => files.get(path) ?? files.set(path, readLocal(path, compose.directory)).get(path) ?? [],
    variable: (name) => variables.get(name),
    claims: byName(kinds.claim.kind, (claim) => ({
      className: textAt(claim, 'spec.storageClassName'),
      size: textAt(claim, 'spec.resources.requests.storage'),
    })),
    headless: byName(kinds.service.kind, (service) => textAt(service, 'spec.clusterIP') === 'None'),
    isPortable: choice.isOldRelease === true,
    ingressHasPort80,
    className: choice.className,
  };
}
