// Gathers what the translation needs to know of the user's computer and of the cluster.

import { statSync } from 'node:fs';
import { textAt } from '../../../cluster/objects/fields.ts';
import { lansOf } from '../../../cluster/objects/network/node-lans.ts';
import type { KubeObject, Node, Pod } from '../../../cluster/objects/types.ts';
import { ApiError } from '../../../sdk/client.ts';
import type { Client } from '../../../sdk/client.ts';
import type { Compose } from './compose.ts';
import { imageNameOf } from './images.ts';
import { kinds, listInstalled, podKind, tryWrite, workloadsIn } from './installed.ts';
import { readLocal } from './local-files.ts';
import { addressesInUse, listIfAllowed, nodeKind } from './preflight.ts';
import { chooseClass } from './storage-class.ts';
import type { ClassChoice } from './storage-class.ts';
import { manager, pathAnnotation, selectorOf, sourceAnnotation } from './translate/context.ts';
import type { Surroundings } from './translate/context.ts';
import { nodeOf } from './translate/placement.ts';
import type { Project } from './translate/project.ts';

export interface ClusterFacts {
  readonly installed: readonly KubeObject[];
  readonly pods: readonly Pod[];
  readonly choice: ClassChoice;
  readonly ingressHasPort80: boolean;
  readonly hasComposeFeatures: boolean;
  readonly hasOneNode: boolean;
  readonly isRelayed?: boolean;
  /** The project's namespace, or one that stands in for it until it exists. */
  readonly trialNamespace: string;
}

export async function askCluster(client: Client, namespace: string): Promise<ClusterFacts> {
  const installed = await listInstalled(client, namespace);
  const exists = (await client.get({ apiVersion: 'v1', kind: 'Namespace', metadata: { name: namespace } })) !== null;
  const trialNamespace = exists ? namespace : 'default';
  const [choice, taken, pods, nodes, hasComposeFeatures] = await Promise.all([
    chooseClass(client),
    addressesInUse(client, namespace),
    client.list<Pod>(podKind, { namespace }),
    listIfAllowed<Node>(client, nodeKind),
    acceptsStopSignal(client, trialNamespace),
  ]);
  return {
    installed,
    pods: pods.items,
    choice,
    ingressHasPort80: taken.get('port 80/TCP')?.startsWith('Service shoal-ingress/') === true,
    hasComposeFeatures,
    hasOneNode: nodes?.length === 1,
    // Only a node with a pod network reports its LANs.
    isRelayed: nodes?.some((node) => lansOf(node) === null) === true,
    trialNamespace,
  };
}

/** Stop signals came with feature level 5. A dry run tells that also to a user whose rights end at one namespace. */
function acceptsStopSignal(client: Client, namespace: string): Promise<boolean> {
  const labels = selectorOf(manager),
    container = { name: 'probe', image: 'probe', lifecycle: { stopSignal: 'SIGINT' } };
  const template = { metadata: { labels }, spec: { os: { name: 'linux' }, containers: [container] } };
  const spec = { replicas: 0, selector: { matchLabels: labels }, template };
  return tryWrite(
    client,
    { ...kinds.deployment, metadata: { name: `${manager}.probe` }, spec },
    undefined,
    namespace,
  ).then(
    () => true,
    (error: unknown) => {
      if (error instanceof ApiError && error.code < 500) return !/stopSignal/.test(error.message);
      throw error;
    },
  );
}

export async function surroundingsOf(compose: Compose, project: Project, facts: ClusterFacts): Promise<Surroundings> {
  const { installed, choice, ingressHasPort80, hasComposeFeatures, hasOneNode } = facts;
  const variables = new Map<string, string | undefined>(),
    files = new Map<string, ReturnType<typeof readLocal>>();
  const sources = [project.secrets, project.configs].flatMap((each) => Object.values(each ?? {}));
  for (const { environment: name } of sources)
    if (name !== undefined) variables.set(name, await compose.variable(name));
  const byName = <T>(kind: string, pick: (object: KubeObject) => T): Map<string, T> =>
    new Map(installed.filter((each) => each.kind === kind).map((each) => [each.metadata.name, pick(each)]));
  const isAnyTied = Object.values(project.services).some((service) => nodeOf(service) !== undefined);
  return {
    imageOf: (service) => imageNameOf(project, service),
    directory: compose.directory,
    // What is deployed is what was checked, even if the build changes a file.
    read: (path) => files.get(path) ?? files.set(path, readLocal(path, compose.directory)).get(path) ?? [],
    isFolder,
    absolutePaths: isAnyTied ? await compose.absolutePaths() : new Set(),
    variable: (name) => variables.get(name),
    claims: byName(kinds.claim.kind, (claim) => ({
      className: textAt(claim, 'spec.storageClassName'),
      size: textAt(claim, 'spec.resources.requests.storage'),
      source: claim.metadata.annotations?.[sourceAnnotation],
      pathHash: claim.metadata.annotations?.[pathAnnotation],
    })),
    workloads: workloadsIn(installed),
    headless: byName(kinds.service.kind, (service) => textAt(service, 'spec.clusterIP') === 'None'),
    isRelayed: facts.isRelayed,
    isPortable: choice.isOldRelease === true,
    ingressHasPort80,
    hasComposeFeatures,
    hasOneNode,
    className: choice.className,
  };
}

function isFolder(path: string): boolean {
  try {
    return statSync(path).isDirectory();
  } catch {
    return false;
  }
}
