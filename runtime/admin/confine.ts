// Confines the namespaces of a grant, unless that would stop a workload or leave a way out.

import { runsPods, waysOut } from '../../cluster/api/access/grant-reach.ts';
import { breachesOf } from '../../cluster/api/admission/confinement.ts';
import { allowsGpus, needsGpuGrant } from '../../cluster/api/admission/gpu-grants.ts';
import { at, listAt, textAt } from '../../cluster/objects/fields.ts';
import { confinedLabel, enforceLabel, gpusAllowedLabel, isConfined } from '../../cluster/objects/records/grants.ts';
import { lacksEngine } from '../../cluster/objects/network/node-network.ts';
import { controllerOf } from '../../cluster/objects/objects.ts';
import { imagesOfSpec, podTemplateOf } from '../../cluster/objects/kinds/pod-images.ts';
import { isEnded } from '../../cluster/objects/kinds/pod-state.ts';
import type { KubeObject, Node, Pod, Role, RoleBinding } from '../../cluster/objects/types.ts';
import { imagesPath } from '../../cluster/protocol/image-store.ts';
import type { ImageList } from '../../cluster/protocol/image-store.ts';
import type { Client } from '../../sdk/client.ts';

const workloadKinds = Object.entries({
  'apps/v1': ['Deployment', 'StatefulSet', 'DaemonSet', 'ReplicaSet'],
  'batch/v1': ['CronJob', 'Job'],
  v1: ['ReplicationController', 'Pod'],
}).flatMap(([apiVersion, kinds]) => kinds.map((kind) => ({ apiVersion, kind })));

/** Changes nothing unless all can be confined. `bindings` are all of the cluster's. Returns what to tell the user. */
export async function confine(
  client: Client,
  role: Role,
  namespaces: readonly KubeObject[],
  bindings: readonly RoleBinding[],
  withGpus = false,
): Promise<string[]> {
  for (const { metadata } of namespaces)
    refuse(`this grant would reach beyond ${metadata.name}`, waysOut(role, metadata.name, bindings));
  const open = runsPods(role) ? namespaces.filter((each) => !isConfined(each)) : [];
  if (open.length === 0) return [];
  const { items: nodes } = await client.list<Node>({ apiVersion: 'v1', kind: 'Node' });
  for (const namespace of open) {
    const { name } = namespace.metadata;
    const atRisk = await workloadsAtRisk(client, name, nodes, withGpus || allowsGpus(namespace));
    refuse(`confining ${name} would stop workloads`, atRisk);
  }
  for (const namespace of open) {
    const { name, labels } = namespace.metadata;
    const level = labels?.[enforceLabel] === 'restricted' ? 'restricted' : 'baseline';
    await client.patch(namespace, { metadata: { labels: { [confinedLabel]: name, [enforceLabel]: level } } });
  }
  const names = open.map(({ metadata }) => metadata.name).join(', ');
  return [
    `Confined ${names}: no pod there can be privileged or use a node's files or network, whoever deploys it.`,
    ...(nodes.every(lacksEngine) ? ['No pod will start there until a node has Docker or containerd.'] : []),
  ];
}

/** It applies to everyone who deploys to these namespaces. Returns what to tell the user. */
export async function allowGpus(
  client: Client,
  namespaces: readonly string[] | null,
  isAllowed: boolean,
): Promise<string> {
  if (namespaces === null) return "A grant for all namespaces isn't confined, so it may always use GPUs.";
  const labels = { [gpusAllowedLabel]: isAllowed ? 'true' : null };
  for (const name of namespaces)
    await client.patch({ apiVersion: 'v1', kind: 'Namespace', metadata: { name } }, { metadata: { labels } });
  const names = namespaces.join(', ');
  return isAllowed
    ? `Pods in ${names} may use GPUs, and so can exhaust the GPU memory of other projects.`
    : `New pods in ${names} get no GPU, unless the namespace is not confined. Those that run keep theirs.`;
}

function refuse(what: string, reasons: readonly string[]): void {
  if (reasons.length === 0) return;
  throw new Error(
    `${what}:\n${reasons.map((each) => `  ${each}\n`).join('')}Nothing was changed. Choose another namespace or role, ` +
      'or pass --no-confine if you trust this person with the whole cluster',
  );
}

async function workloadsAtRisk(
  client: Client,
  namespace: string,
  nodes: readonly Node[],
  mayUseGpus: boolean,
): Promise<string[]> {
  const { items: images } = await client.request<ImageList>('GET', `${imagesPath()}?all`);
  const isForeign = (digest: string): boolean =>
    images.some((image) => image.digest === digest && (image.namespace ?? namespace) !== namespace);
  const lists = await Promise.all(workloadKinds.map((kind) => client.list(kind, { namespace })));
  // Owners come first, and stand for what they own.
  const named = new Set<string | undefined>();
  return lists
    .flatMap(({ items }) => items)
    .filter(mayRun)
    .flatMap((workload) => {
      const spec = podTemplateOf(workload)?.spec;
      const candidates = nodes.filter(({ metadata }) => metadata.name === (spec?.nodeName || metadata.name));
      const needsProcesses =
        (candidates.length > 0 && candidates.every(lacksEngine)) ||
        imagesOfSpec(spec).some((image) => image.startsWith('shoal.dev/host'));
      const needs = [...breachesOf(workload, isForeign), ...(needsProcesses ? ['the process runtime'] : [])];
      if (!mayUseGpus && needsGpuGrant(workload, () => nodes)) needs.push('a GPU (--gpus allows that)');
      if (needs.length === 0) return [];
      named.add(workload.metadata.uid);
      return named.has(controllerOf(workload)?.uid)
        ? []
        : `${workload.kind} ${workload.metadata.name} needs ${needs.join(', ')}`;
    });
}

/** Leaves out what has ended, and a Deployment's earlier revisions. */
function mayRun(workload: KubeObject): boolean {
  if (workload.kind === 'Pod') return !isEnded(workload as Pod);
  if (workload.kind === 'ReplicaSet') return !controllerOf(workload) || at(workload, 'spec.replicas') !== 0;
  return !listAt(workload, 'status.conditions').some(
    (each) => ['Complete', 'Failed'].includes(textAt(each, 'type')) && textAt(each, 'status') === 'True',
  );
}
