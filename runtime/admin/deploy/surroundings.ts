// Gathers what the translation needs to know of the user's computer and of the cluster.

import { statSync } from 'node:fs';
import { textAt } from '../../../cluster/objects/fields.ts';
import { growsByItself, replicatedClassName } from '../../../cluster/objects/kinds/replicated-class.ts';
import { ingressNames } from '../../../cluster/objects/network/ingress.ts';
import { compareQuantities } from '../../../cluster/objects/quantity.ts';
import { gpusOn } from '../../../cluster/objects/records/nodes/gpus.ts';
import { isMarked } from '../../../cluster/objects/records/projects/compose-annotations.ts';
import type { KubeObject, Node, Pod } from '../../../cluster/objects/types.ts';
import { assumedLevel } from '../../../cluster/release.ts';
import { deployFactsPath } from '../../../cluster/state/projects/deploy-facts.ts';
import type { DeployFacts } from '../../../cluster/state/projects/deploy-facts.ts';
import { ApiError } from '../../../sdk/client.ts';
import type { Client } from '../../../sdk/client.ts';
import { readChoices } from './live/choices.ts';
import type { Choices } from './live/choices.ts';
import type { Compose } from './compose/compose.ts';
import { withAllProfiles } from './compose/compose.ts';
import { kinds, listInstalled, podKind, workloadsIn } from './live/installed.ts';
import { readLocal } from './compose/local-files.ts';
import { addressesInUse, listIfAllowed, nodeKind } from './preflight/preflight.ts';
import { choiceForProject, chooseClass } from './preflight/storage-class.ts';
import type { ClassChoice } from './preflight/storage-class.ts';
import { innerAnnotation, pathAnnotation, sourceAnnotation } from './translate/context.ts';
import type { ExistingClaim, Surroundings } from './translate/context.ts';
import { viewsOf } from './translate/deployed.ts';
import { hasNodeFiles } from './translate/placement.ts';
import type { Project } from './translate/project.ts';
import type { Original } from './translate/copies.ts';
import { readOriginal } from './live/history.ts';
import { previewOf } from '../../../cluster/objects/records/previews.ts';
import { isDisposablePreview } from '../../../cluster/objects/records/projects/protection.ts';
import { cannotIsolate } from '../../../cluster/state/network/isolation.ts';
import { imageNameOf } from './translate/project.ts';

export interface ClusterFacts extends DeployFacts {
  readonly installed: readonly KubeObject[];
  readonly pods: readonly Pod[];
  readonly choice: ClassChoice;
  readonly ingressHasPort80: boolean;
  readonly choices: Choices;
  readonly original?: Original | undefined;
  /** Empty for a user who may not list them. */
  readonly nodes: readonly Node[];
  readonly hasOneNode: boolean;
  readonly isRelayed?: boolean;
  readonly isPreview?: boolean;
  /** False only for a preview that no administrator keeps. */
  readonly isProtected: boolean;
  /** The project's namespace, or one that stands in for it until it exists. */
  readonly trialNamespace: string;
}

export async function askCluster(client: Client, namespace: string): Promise<ClusterFacts> {
  const [installed, existing, choice, taken, pods, nodes, told, choices, original] = await Promise.all([
    listInstalled(client, namespace),
    client.get({ apiVersion: 'v1', kind: 'Namespace', metadata: { name: namespace } }),
    chooseClass(client),
    addressesInUse(client, namespace),
    client.list<Pod>(podKind, { namespace }),
    listIfAllowed<Node>(client, nodeKind),
    askDeployFacts(client, namespace),
    readChoices(client, namespace),
    readOriginal(client, namespace),
  ]);
  return {
    installed,
    pods: pods.items,
    choice: choiceForProject(choice, installed),
    ingressHasPort80: taken.get('port 80/TCP')?.metadata.namespace === ingressNames.namespace,
    ...told,
    choices,
    original,
    nodes: nodes ?? [],
    hasOneNode: nodes?.length === 1,
    isRelayed: nodes?.some(cannotIsolate) === true,
    isPreview: previewOf(existing) !== null,
    isProtected: !isDisposablePreview(existing),
    trialNamespace: existing === null ? 'default' : namespace,
  };
}

export const factsWithoutCluster = (namespace: string, choice: ClassChoice): ClusterFacts => ({
  installed: [],
  pods: [],
  choice,
  ingressHasPort80: false,
  level: 0,
  takenPorts: {},
  choices: {},
  nodes: [],
  hasOneNode: false,
  isProtected: true,
  trialNamespace: namespace,
});

/** Without the facts, as for a user who may not read them, it gives those that hold in every cluster. */
export async function askDeployFacts(client: Client, namespace: string): Promise<DeployFacts> {
  return client.request<DeployFacts>('GET', `${deployFactsPath}/${namespace}`).catch((error: unknown) => {
    if (error instanceof ApiError && [403, 404].includes(error.code)) return { level: assumedLevel, takenPorts: {} };
    throw error;
  });
}

export async function surroundingsOf(compose: Compose, project: Project, facts: ClusterFacts): Promise<Surroundings> {
  const { installed, choice, ingressHasPort80, level, hasOneNode } = facts;
  const variables = new Map<string, string | undefined>(),
    files = new Map<string, ReturnType<typeof readLocal>>();
  const sources = [project.secrets, project.configs].flatMap((each) => Object.values(each ?? {}));
  for (const { environment: name } of sources)
    if (name !== undefined) variables.set(name, await compose.variable(name));
  const byName = <T>(kind: string, pick: (object: KubeObject) => T): Map<string, T> =>
    new Map(installed.filter((each) => each.kind === kind).map((each) => [each.metadata.name, pick(each)]));
  const { services } = await withAllProfiles(compose, project);
  const isAnyTied = Object.values(services).some(hasNodeFiles);
  return {
    imageOf: (service) => imageNameOf(project, service),
    directory: compose.directory,
    // What is deployed is what was checked, even if the build changes a file.
    read(path, without = []) {
      const key = JSON.stringify([path, without]);
      return files.get(key) ?? files.set(key, readLocal(path, compose.directory, without)).get(key) ?? [];
    },
    otherServices: Object.fromEntries(
      Object.entries(services).filter(([name]) => !Object.hasOwn(project.services, name)),
    ),
    answers: new Map(Object.entries(facts.choices.folders ?? {})),
    isFolder,
    absolutePaths: isAnyTied ? await compose.absolutePaths() : new Set(),
    variable: (name) => variables.get(name),
    claims: byName(kinds.claim.kind, (claim) => ({
      className: textAt(claim, 'spec.storageClassName'),
      ...sizesOf(claim),
      source: claim.metadata.annotations?.[sourceAnnotation],
      pathHash: claim.metadata.annotations?.[pathAnnotation],
      hasInner: isMarked(claim, innerAnnotation),
    })),
    workloads: workloadsIn(installed).flatMap(viewsOf),
    headless: byName(kinds.service.kind, (service) => textAt(service, 'spec.clusterIP') === 'None'),
    original: facts.original,
    isRelayed: facts.isRelayed,
    isPreview: facts.isPreview,
    sharedMiddlewares: facts.sharedMiddlewares,
    projectName: project.name,
    isPortable: false,
    ingressHasPort80,
    level,
    hasOneNode,
    gpuFilesOn(name) {
      const node = facts.nodes.find(({ metadata }) => metadata.name === name);
      return node && gpusOn(node).files;
    },
    className: choice.className,
  };
}

/** A size that a replicated volume was asked for, but hasn't reached, can be taken back. */
function sizesOf(claim: KubeObject): Pick<ExistingClaim, 'size' | 'canShrink'> {
  const requested = textAt(claim, 'spec.resources.requests.storage');
  if (textAt(claim, 'spec.storageClassName') !== replicatedClassName) return { size: requested };
  if (textAt(claim, 'spec.volumeName') === '') return { size: requested, canShrink: !growsByItself(claim) };
  const capacity = textAt(claim, 'status.capacity.storage');
  return { size: (compareQuantities(capacity, requested) ?? 0) < 0 ? capacity : requested };
}

export function isFolder(path: string): boolean {
  try {
    return statSync(path).isDirectory();
  } catch {
    return false;
  }
}
