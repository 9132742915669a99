// Turns an inventory into the copy that trials start from: whole objects, with every pod on its node, less their secrets.

import { quorum } from '../../cluster/log/voters.ts';
import { isActive } from '../../cluster/objects/kinds/pod-state.ts';
import { isReplaced } from '../../cluster/objects/records/applications/outages.ts';
import type { KubeObject, Node, Pod } from '../../cluster/objects/types.ts';
import { parseTimings } from '../../cluster/state/nodes/timings.ts';
import type { Timings } from '../../cluster/state/nodes/timings.ts';
import { readyStatus } from '../../actors/leader/node/lifecycle.ts';
import type { Inventory } from '../../sdk/inventory.ts';
import { BadInput } from '../world/artefact.ts';
import type { Workload } from '../scenario/runner/applications.ts';
import type { ClusterSpec } from '../scenario/file/load.ts';
import type { ScenarioNode } from '../scenario/file/nodes.ts';
import type { ImageRule } from '../scenario/file/schema.ts';
import { kubernetesTimings } from '../scenario/file/values.ts';
import { describeApplications } from './copy/applications.ts';
import { controlPlaneOf, describeNode, platformOf, spreadVoters } from './copy/membership.ts';
import { workloadKinds } from './copy/owners.ts';
import { startupEstimator } from './copy/pod-times.ts';
import { redact } from './copy/redact.ts';
import { ofKind } from './copy/types.ts';
import type { Snapshot } from './copy/types.ts';
import { kubernetesDefaults } from './model/limits.ts';
import { unstored } from './model/placer.ts';
import type { Platform, Startup } from './report.ts';
import { measureStartup } from './startup.ts';
import type { TimingsChoice } from './timings.ts';

export type { Snapshot };

export interface Settings extends Pick<ClusterSpec, 'seed' | 'scheduler' | 'baseDir'> {
  readonly timingsChoice?: TimingsChoice | undefined;
  /** For objects that come from files. */
  readonly files?: {
    /** In place of the inventory's Nodes. */
    readonly nodes?: readonly ScenarioNode[];
    readonly platform?: Platform | undefined;
    readonly timings?: Timings | undefined;
    readonly voters?: readonly string[];
    readonly images: readonly ImageRule[];
  };
}

const foundationKinds = [
  'PriorityClass',
  'RuntimeClass',
  'StorageClass',
  'CSIDriver',
  'CSINode',
  'PersistentVolume',
  'PersistentVolumeClaim',
];

/** Pods that have no status yet are kept, for `populate` to place. */
export function takeSnapshot(
  inventory: Inventory,
  settings: Settings,
  startups: ReadonlyMap<string, Startup> = new Map(),
): Snapshot {
  const { objects } = inventory,
    { seed, scheduler, baseDir, files, timingsChoice } = settings;
  const copies = <T extends KubeObject>(...kinds: string[]): T[] =>
    kinds.flatMap((kind) => ofKind<T>(objects, kind)).map(redact);
  const membership = membershipOf(inventory, settings),
    { nodes, down, platform } = membership;
  const up = new Set(nodes.map(({ name }) => name).filter((name) => !down.includes(name)));
  const active = ofKind<Pod>(objects, 'Pod').filter((pod) => isActive(pod) && !isReplaced(pod));
  const pods = active.filter(({ spec, status }) => status?.phase === undefined || up.has(spec.nodeName ?? ''));
  const workloads = workloadKinds
    .flatMap((kind) => ofKind<Workload>(objects, kind))
    .filter(
      ({ apiVersion, spec, metadata }) =>
        /^(apps\/)?v1$/.test(apiVersion) && spec.replicas !== 0 && metadata.deletionTimestamp === undefined,
    );
  const estimate = startupEstimator(files?.images ?? []),
    running = new Set(pods);
  const described = describeApplications({
    objects,
    workloads,
    // A pod on a dead node is no longer ready, whatever it last said.
    pods: active.map((pod) => (running.has(pod) ? pod : { ...pod, status: {} })),
    startupOf: (id, own, spec) =>
      startups.get(id) ??
      (files === undefined || own.some(({ status }) => status?.phase !== undefined)
        ? measureStartup(own)
        : { seconds: estimate(spec), source: 'assumed' }),
  });
  const { preset, given } = timingsChoice ?? {};
  const own =
    files?.timings ??
    (platform === 'shoal' ? parseTimings(inventory.timings) : timingsOfKubernetes(ofKind(objects, 'Node')));
  const base = preset === undefined ? own : { shoal: parseTimings({}), kubernetes: kubernetesTimings }[preset];
  return {
    seed,
    scheduler,
    baseDir,
    ...membership,
    images: [],
    timings: { ...base, ...given },
    overridesTolerations:
      preset !== undefined || given?.tolerationSeconds !== undefined || files?.timings !== undefined,
    // Inventories of earlier releases have neither Services nor RuntimeClasses.
    complete:
      files !== undefined
        ? []
        : [
            'PriorityClass',
            ...['RuntimeClass', 'Service'].filter((kind) => inventory.unread?.includes(kind) === false),
          ],
    copies: Object.fromEntries(
      (inventory.volumes ?? []).map(({ name, copies: own, requiredCopies }) => [
        name,
        { nodes: own.filter(({ state }) => state === 'InSync').map(({ node }) => node), required: requiredCopies },
      ]),
    ),
    ...(inventory.memory && { memory: inventory.memory }),
    applications: described.map(({ application }) => application),
    traits: Object.fromEntries(described.map(({ application, traits }) => [application.id, traits])),
    objects: {
      foundation: [...namespacesOf(objects), ...copies(...foundationKinds)],
      pods: pods.map(redact),
      workloads: workloads.map(redact),
      limits: copies('LimitRange', 'ResourceQuota', 'PodDisruptionBudget'),
      routing: copies('Service', 'Ingress', 'MutatingWebhookConfiguration', 'ValidatingWebhookConfiguration'),
    },
  };
}

type Membership = Pick<Snapshot, 'platform' | 'nodes' | 'voters' | 'leader' | 'down' | 'runtimes'>;

function membershipOf({ objects, members }: Inventory, { files, timingsChoice }: Settings): Membership {
  const found = files?.nodes === undefined ? ofKind<Node>(objects, 'Node') : [];
  const platform =
    (members === null ? (files?.platform ?? platformOf(found)) : 'shoal') ?? timingsChoice?.preset ?? 'shoal';
  // The first nodes to join are the likeliest voters.
  if (members === null && platform === 'shoal') found.sort((a, b) => createdMs(a) - createdMs(b));
  const nodes = files?.nodes ?? found.map(describeNode);
  const down = found.filter((node) => readyStatus(node) !== 'True').map(({ metadata }) => metadata.name);
  const up = nodes.filter(({ name }) => !down.includes(name));
  if (up.length === 0)
    throw new BadInput(
      `a rehearsal needs a node that is Ready, but the cluster has ${nodes.length === 0 ? 'no nodes' : 'none'}`,
    );
  const isNamed = ({ name }: ScenarioNode): number => Number(files?.voters?.includes(name) ?? false);
  // Don't infer etcd nodes from the control-plane label in a Shoal cluster, where every member has that label.
  const candidates = platformOf(found) === 'shoal' ? [] : nodes;
  const voters =
    platform === 'kubernetes'
      ? controlPlaneOf(candidates, ofKind(objects, 'Pod'))
      : (members?.filter(({ voter }) => voter).map(({ name }) => name) ??
        spreadVoters(
          nodes.toSorted((a, b) => isNamed(b) - isNamed(a)),
          down,
        ));
  const isLeaderless = members?.every(({ leader }) => !leader) ?? false;
  if (
    isLeaderless ||
    (voters.length > 0 && up.filter(({ name }) => voters.includes(name)).length < quorum(voters.length))
  ) {
    throw new BadInput(
      `the cluster has no quorum of Ready nodes right now; see ${platform === 'shoal' ? '`shoal status`' : '`kubectl get nodes`'}, then try again`,
    );
  }
  const runtimes = Object.fromEntries(
    (platform === 'shoal' ? found : []).map(({ metadata, status }) => [
      metadata.name,
      status?.nodeInfo?.['containerRuntimeVersion'] ?? '',
    ]),
  );
  return { platform, nodes, voters, down, runtimes, leader: members?.find(({ leader }) => leader)?.name ?? voters[0] };
}

const createdMs = ({ metadata }: Node): number => Date.parse(metadata.creationTimestamp) || 0;

/** The grace period can't be read from a cluster, so its release decides. Tolerations stand in each pod. */
function timingsOfKubernetes(nodes: readonly Node[]): Timings {
  const minors = nodes.map(({ status }) => Number(/^v1\.(\d+)/.exec(status?.nodeInfo?.['kubeletVersion'] ?? '')?.[1]));
  const isOld = minors.length > 0 && minors.every((minor) => minor < 32);
  return isOld ? { ...kubernetesTimings, nodeGraceSeconds: kubernetesDefaults.oldNodeGraceSeconds } : kubernetesTimings;
}

/** Also those that objects only refer to. Each has the label that the API server gives it. */
function namespacesOf(objects: readonly KubeObject[]): KubeObject[] {
  const known = new Map(
    ofKind(objects, 'Namespace').map((namespace) => [namespace.metadata.name, redact(namespace).metadata]),
  );
  return [...new Set([...known.keys(), ...objects.flatMap(({ metadata }) => metadata.namespace || [])])].map((name) => {
    const metadata = known.get(name) ?? { ...unstored, name };
    return {
      apiVersion: 'v1',
      kind: 'Namespace',
      metadata: { ...metadata, labels: { ...metadata.labels, 'kubernetes.io/metadata.name': name } },
    };
  });
}
