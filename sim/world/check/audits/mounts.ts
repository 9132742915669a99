// What a node mounts into containers, and that the files follow their sources (docs/guides/storage.md, docs/guides/dns.md).

import { resources } from '../../../../cluster/objects/objects.ts';
import { localProvisioner, storage } from '../../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../../cluster/objects/kinds/storage.ts';
import type { PodDnsSpec } from '../../../../cluster/objects/kinds/pod-dns.ts';
import type { ConfigMap, Node, Pod } from '../../../../cluster/objects/types.ts';
import type { Projection, Volume } from '../../../../cluster/objects/volumes.ts';
import type { ContainerSpec } from '../../../../cluster/ports.ts';
import type { SetUpCall } from '../../../../cluster/ports/volumes.ts';
import { isActive, isOver } from '../facts/phases.ts';
import { firstFinding, lasting, mismatch } from './audit.ts';
import type { Audit, AuditContext, SimNode } from './audit.ts';
import { allContainers, isLeaving, nameOf, podOf } from '../facts/objects.ts';
import type { View } from '../facts/view.ts';

const oracle = 'mounts-as-told';
/** A failed set-up is retried within 30 s. */
const retryMs = 35_000;

export function auditMounts({ report, nowMs, nodes, plan }: AuditContext): Audit {
  /** The last set-up of each volume, by pod uid and name. */
  const setUps = new Map<string, SetUpCall>();

  function staleFiles(view: View, pod: Pod): string | null {
    for (const volume of pod.spec.volumes ?? []) {
      const call = setUps.get(`${pod.metadata.uid}/${volume.name}`),
        wanted = filesOf(view, pod, volume);
      if (call?.source.kind !== 'files' || wanted === null) continue;
      const found = call.source.files.map(({ path, mode, data, encoding }) =>
        fileText(path, mode, Buffer.from(data, encoding).toString()),
      );
      const wrong = mismatch(`volume ${volume.name} of ${nameOf(pod)}`, {
        'the files': [found.sort(), wanted.toSorted()],
        'memory backing': [call.source.memory, volume.configMap === undefined],
        'the group': [call.fsGroup?.id, pod.spec.securityContext?.fsGroup],
      });
      if (wrong !== null) return wrong;
    }
    return null;
  }

  return {
    volumeCall(_, call) {
      if (call.call === 'set-up') setUps.set(`${call.pod}/${call.name}`, call);
    },
    runtimeCall(node, call) {
      if (call.call !== 'create-container') return;
      const view = node.view(),
        pod = podOf(view, call.container.pod);
      if (view === null || pod === null || !isActive(pod)) return;
      const wrong = wrongMounts(view, node, pod, call.container);
      if (wrong !== null) report(oracle, `on ${node.name}, ${wrong}`);
      const wrongFile = plan.setup?.etcFiles && wrongEtcFiles(view, node, pod, call.container);
      if (wrongFile)
        report(
          oracle,
          `on ${node.name}, ${wrongFile}`,
          node.suffered(['runtime'], nowMs() - retryMs) && 'node-stalled',
        );
    },
    agents: ['kubelet'],
    drift(node, view) {
      const running = new Set(
        node.host
          .inspect()
          .containers.filter(({ state }) => state === 'running')
          .map(({ pod }) => pod.uid),
      );
      const pods = view.list<Pod>(resources.pods).filter((pod) => running.has(pod.metadata.uid) && isActive(pod));
      // A restarted peer takes over its pods only once the engine answers.
      const isWaiting = node.suffered(['runtime-down', 'hung-engine'], nowMs() - 4 * retryMs);
      return lasting(
        5_000,
        firstFinding(oracle, pods, (pod) => staleFiles(view, pod)),
        (isWaiting || node.suffered(['runtime', 'hung-volume'], nowMs() - retryMs)) && 'node-stalled',
      );
    },
    unsettled: (view) =>
      firstFinding(
        oracle,
        nodes().filter(({ lost }) => !lost),
        (node) => {
          const pods = view.list<Pod>(resources.pods).filter((pod) => pod.spec.nodeName === node.name && !isOver(pod));
          const left = node.storage.pods().find((uid) => !pods.some(({ metadata }) => metadata.uid === uid));
          if (left !== undefined) return `${node.name} still has the files of pod ${left}, which has ended`;
          return (
            pods
              .filter((pod) => pod.status?.phase === 'Running' && !isLeaving(view, pod))
              .map((pod) => staleFiles(view, pod))
              .find((wrong) => wrong !== null) ?? null
          );
        },
      ),
  };
}

const fileText = (path: string, mode: number, data: string): string => `${path} ${mode.toString(8)} ${data}`;

/** Null if the volume has no files that can be worked out, or must keep its last ones. */
function filesOf(
  view: View,
  pod: Pod,
  { configMap, secret, downwardAPI, projected }: Volume,
): readonly string[] | null {
  const sources: readonly Projection[] | undefined =
    projected?.sources ??
    (configMap && [{ configMap }]) ??
    (secret && [{ secret: { ...secret, name: secret.secretName } }]) ??
    (downwardAPI && [{ downwardAPI }]);
  const defaultMode = (projected ?? configMap ?? secret ?? downwardAPI)?.defaultMode ?? 0o644;
  const files: string[] = [],
    { namespace, labels = {}, name } = pod.metadata;
  for (const source of sources ?? []) {
    if (source.serviceAccountToken !== undefined) return null;
    for (const { path, mode = defaultMode, fieldRef } of source.downwardAPI?.items ?? []) {
      const label = /^metadata\.labels\['(.*)'\]$/.exec(fieldRef?.fieldPath ?? '')?.[1];
      if (label === undefined && fieldRef?.fieldPath !== 'metadata.name') return null;
      files.push(fileText(path, mode, label === undefined ? name : (labels[label] ?? '')));
    }
    const keyed = source.configMap ?? source.secret;
    if (keyed === undefined) continue;
    const object = view.get<ConfigMap>(source.secret ? resources.secrets : resources.configMaps, namespace, keyed.name);
    const data = object?.data ?? {};
    const items: NonNullable<typeof keyed.items> = keyed.items ?? Object.keys(data).map((key) => ({ key, path: key }));
    if (!keyed.optional && (object === null || items.some(({ key }) => data[key] === undefined))) return null;
    for (const { key, path, mode = defaultMode } of items) {
      if (data[key] !== undefined) {
        files.push(fileText(path, mode, Buffer.from(data[key], source.secret ? 'base64' : 'utf8').toString()));
      }
    }
  }
  return sources === undefined ? null : files;
}

/** Where the simulated node keeps this volume. Null if its claim has changed since. */
function pathOf(
  view: View,
  pod: Pod,
  volume: Volume & { readonly nfs?: PersistentVolume['spec']['nfs'] },
): string | null {
  const claimName = volume.ephemeral ? `${nameOf(pod)}-${volume.name}` : volume.persistentVolumeClaim?.claimName;
  const claim = view.get<PersistentVolumeClaim>(storage.claims, pod.metadata.namespace, claimName);
  const bound = view.get<PersistentVolume>(storage.volumes, '', claim?.spec.volumeName)?.spec;
  if (claimName !== undefined && bound === undefined) return null;
  const { nfs, hostPath } = bound ?? volume,
    directory = hostPath ?? bound?.local;
  // A driver chooses the path. The checks of replicated volumes and of CSI judge what is there.
  if (bound?.csi !== undefined && bound.csi.driver !== localProvisioner) return null;
  if (bound?.csi !== undefined) return `/volumes/${bound.csi.volumeHandle}`;
  if (nfs !== undefined) return `/nfs/${nfs.server}${nfs.path}`;
  if (directory !== undefined) return `/host${directory.path}`;
  const inMemory = volume.secret ?? volume.downwardAPI ?? volume.projected ?? volume.emptyDir?.medium;
  return `/${inMemory ? 'memory' : 'pods'}/${pod.metadata.uid}/${volume.name}`;
}

function wrongMounts(view: View, node: SimNode, pod: Pod, { name, mounts = [], env }: ContainerSpec): string | null {
  for (const declared of allContainers(pod).find((each) => each.name === name)?.volumeMounts ?? []) {
    const volume = pod.spec.volumes?.find((each) => each.name === declared.name),
      root = volume && pathOf(view, pod, volume);
    if (!root) continue;
    const mount = mounts.find(({ target }) => target === declared.mountPath);
    const subPath =
      declared.subPath ??
      declared.subPathExpr?.replace(
        /\$\((\w+)\)/,
        (_, variable) => env.find((each) => each.name === variable)?.value ?? '',
      );
    const isGenerated = ['configMap', 'secret', 'downwardAPI', 'projected', 'image'].some((type) => type in volume);
    const wrong = mismatch(`mount ${declared.mountPath} of ${nameOf(pod)}`, {
      'the source': [mount?.source, subPath ? `${root}/${subPath}` : root],
      readOnly: [
        mount?.readOnly,
        isGenerated || declared.readOnly === true || volume.persistentVolumeClaim?.readOnly === true,
      ],
      'the propagation': [mount?.propagation, declared.mountPropagation],
      'its source on the node': [node.storage.files.has(root) || root.startsWith('/volumes/'), true],
    });
    if (wrong !== null) return wrong;
  }
  return null;
}

function wrongEtcFiles(view: View, node: SimNode, pod: Pod, { mounts = [], sandbox }: ContainerSpec): string | null {
  // Cluster DNS is at the first address of the node's subnet.
  const server = view.get<Node>(resources.nodes, '', node.name)?.spec?.podCIDR?.replace('.0/24', '.1');
  if (server === undefined) return null;
  const linesOf = (target: string): readonly string[][] =>
    (node.storage.files.get(mounts.find((mount) => mount.target === target)?.source ?? '') ?? '')
      .split('\n')
      .map((line) => line.split(/\s+/));
  const valuesOf = (keyword: string): readonly string[] =>
    linesOf('/etc/resolv.conf').flatMap(([first, ...rest]) => (first === keyword ? rest : []));
  const {
    dnsPolicy,
    dnsConfig = {},
    hostNetwork,
    hostAliases = [],
    hostname = nameOf(pod),
    subdomain,
  }: PodDnsSpec = pod.spec;
  const { namespace } = pod.metadata,
    usesCluster = dnsPolicy === 'ClusterFirstWithHostNet' || (dnsPolicy === 'ClusterFirst' && !hostNetwork);
  const ip = node.host.inspect().sandboxes.find(({ id, running }) => id === sandbox && running)?.ip;
  const namesOf = (address: string | undefined): readonly string[] | undefined =>
    linesOf('/etc/hosts')
      .find(([first]) => first === address)
      ?.slice(1);
  const ownNames = [...(subdomain ? [`${hostname}.${subdomain}.${namespace}.svc.cluster.local`] : []), hostname];
  const ndots = dnsConfig.options?.find(({ name }) => name === 'ndots')?.value ?? (usesCluster ? '5' : undefined);
  return mismatch(`pod ${nameOf(pod)}`, {
    'the search domains': [
      valuesOf('search'),
      [
        ...(usesCluster ? [`${namespace}.svc.cluster.local`, 'svc.cluster.local', 'cluster.local'] : []),
        ...(dnsConfig.searches ?? []),
      ],
    ],
    ndots: [
      valuesOf('options').filter((option) => option.startsWith('ndots')),
      ndots === undefined ? [] : [`ndots:${ndots}`],
    ],
    "the host's nameserver": [valuesOf('nameserver').includes('192.0.2.53'), !usesCluster && dnsPolicy !== 'None'],
    'its first own nameserver': [
      valuesOf('nameserver').includes(dnsConfig.nameservers?.[0] ?? ''),
      dnsConfig.nameservers !== undefined,
    ],
    'its own peer as first nameserver': [valuesOf('nameserver')[0] === server, usesCluster],
    'one to three nameservers': [[1, 2, 3].includes(valuesOf('nameserver').length), true],
    'the aliases': [hostAliases.map((alias) => namesOf(alias.ip)), hostAliases.map(({ hostnames }) => hostnames)],
    'its own names': hostNetwork || ip === undefined ? [null, null] : [namesOf(ip), ownNames],
  });
}
