// Every label and annotation under `shoal.dev/`. The API's warnings and gates, what a worker may write, what a restore
// keeps and the manual's list all follow from this table. A test fails on a key that the source uses but it lacks.

import type { Feature } from '../features.ts';
import { parsePortRanges } from './values/port-ranges.ts';

export type KeyDeclaration = {
  readonly is: 'label' | 'annotation';
  /** Kinds. `Pod` includes pod templates, and `workload` is any kind that has one. */
  readonly on: readonly string[];
  /** With `original`, a namespace that is restored under another name doesn't get it. */
  readonly restore: 'keep' | 'drop' | 'original';
  /** Name a feature if nodes or controllers act on the key. The API refuses it while older peers would ignore it. */
  readonly needs: Feature | null;
  /** Links are relative to docs/reference/. */
  readonly help: string;
} & (
  | { readonly setBy: 'user' | 'administrator'; readonly value: Value }
  /** Workers may write only what a `node` sets. */
  | { readonly setBy: 'node' | 'shoal'; readonly value?: never }
);

interface Value {
  readonly pattern: Pick<RegExp, 'test'>;
  readonly expected: string;
}

const oneOf = (...words: readonly string[]): Value => ({
  pattern: new RegExp(`^(${words.join('|')})$`),
  expected: words.map((word) => `"${word}"`).join(' or '),
});
const boolean = oneOf('true', 'false');
const count: Value = { pattern: /^\d+$/, expected: 'a whole number' };
const ipv4: Value = { pattern: /^((25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)(\.(?!$)|$)){4}$/, expected: 'an IPv4 address' };
const path: Value = { pattern: /^\//, expected: 'a path that starts with /' };
const portList: Value = {
  pattern: /^(none|\d+\/(TCP|UDP)(,\d+\/(TCP|UDP))*)$/,
  expected: '"none" or a list such as 25/TCP,53/UDP',
};
const portRanges: Value = {
  pattern: { test: (value) => parsePortRanges(value) !== null },
  expected: 'a list of ranges such as 10000-13000/UDP, which overlap neither each other nor the node ports',
};
const replicas: Value = { pattern: /^(\d+|majority)$/, expected: 'a whole number or "majority"' };
const secretName: Value = { pattern: /^[a-z\d]([a-z\d.-]{0,251}[a-z\d])?$/, expected: 'the name of a Secret' };
const time: Value = { pattern: /^\d{4}-\d\d-\d\dT/, expected: 'a time such as 2030-01-31T12:00:00Z' };
const text: Value = { pattern: /^/, expected: 'text' };

/** In alphabetical order. */
// oxfmt-ignore
export const keyTable = {
  'accepted-size': {
    is: 'annotation', on: ['Namespace'], setBy: 'administrator', value: oneOf('1', '2'), restore: 'drop', needs: null,
    help: 'On `kube-system`: `TooFewMembers` is reported only below this many members. `shoal accept-size` sets it.',
  },
  'access': {
    is: 'label', on: ['ServiceAccount'], setBy: 'shoal', restore: 'keep', needs: null,
    help: "It is a [colleague's](../operating/colleagues.md).",
  },
  'access-addresses': {
    is: 'annotation', on: ['ServiceAccount'], setBy: 'shoal', restore: 'keep', needs: null,
    help: "Where the colleague's newest kubeconfig leads.",
  },
  'access-expires-at': {
    is: 'annotation', on: ['ServiceAccount'], setBy: 'shoal', restore: 'keep', needs: null,
    help: "When the colleague's token expires.",
  },
  'access-key': {
    is: 'annotation', on: ['ServiceAccount'], setBy: 'shoal', restore: 'keep', needs: null,
    help: "The key that signed the colleague's newest token.",
  },
  'access-namespace': {
    is: 'annotation', on: ['ServiceAccount'], setBy: 'shoal', restore: 'keep', needs: null,
    help: "The default namespace of the colleague's kubeconfig.",
  },
  'acme-certificate': {
    is: 'annotation', on: ['Secret'], setBy: 'shoal', restore: 'original', needs: null,
    help: 'Shoal renews this certificate.',
  },
  'all-ports': {
    is: 'annotation', on: ['Service'], setBy: 'user', value: boolean, restore: 'keep', needs: null,
    help: 'The cluster IP also forwards unlisted ports, to the endpoints of the first port.',
  },
  'always-fenced': {
    is: 'annotation', on: ['Pod'], setBy: 'shoal', restore: 'keep', needs: null,
    help: 'No release without fencing can run it.',
  },
  'api-port': {
    is: 'annotation', on: ['Node'], setBy: 'shoal', restore: 'drop', needs: null,
    help: "The port of a member's API.",
  },
  'auto-grow': {
    is: 'annotation', on: ['PersistentVolumeClaim'], setBy: 'user', value: boolean, restore: 'keep', needs: null,
    help: 'Its replicated volume [grows](../guides/replicated-volumes.md#growing-a-volume) before it is full.',
  },
  'awaits-turn': {
    is: 'annotation', on: ['Pod'], setBy: 'shoal', restore: 'keep', needs: null,
    help: 'Its Deployment is `lone`, and it may not start yet.',
  },
  'backup': {
    is: 'annotation', on: ['PersistentVolumeClaim', 'workload'], setBy: 'user', value: boolean, restore: 'keep', needs: null,
    help: 'Whether [backups](../operating/backup.md) include the claim. On a workload, "false" accepts that they leave out its folders on a node.',
  },
  'behind-nat': {
    is: 'annotation', on: ['Node'], setBy: 'node', restore: 'drop', needs: null,
    help: 'It is [behind a router](../operating/wireguard.md).',
  },
  'boundary': {
    is: 'label', on: ['NetworkPolicy'], setBy: 'user', value: oneOf('project', 'preview', 'namespace'), restore: 'keep', needs: null,
    help: 'It [only narrows](../guides/networking.md#boundaries) what other policies allow.',
  },
  'certificate': {
    is: 'annotation', on: ['Job', 'Pod'], setBy: 'shoal', restore: 'keep', needs: null,
    help: 'The certificate that it orders.',
  },
  'check-path': {
    is: 'annotation', on: ['Ingress', 'HTTPRoute'], setBy: 'user', value: path, restore: 'keep', needs: null,
    help: "A path that the [domain's check](ingress.md#checks-of-domains) may request.",
  },
  'closed': {
    is: 'label', on: ['Namespace'], setBy: 'administrator', value: oneOf('true', 'incoming', 'false'), restore: 'keep', needs: null,
    help: "It is [closed](../guides/networking.md#closed-namespaces) to other namespaces' pods: both ways, or only to `incoming` connections. With `false`, deployments leave it open.",
  },
  'cluster-dns': {
    is: 'label', on: ['Service', 'EndpointSlice'], setBy: 'shoal', restore: 'keep', needs: null,
    help: "It stands for Shoal's own DNS server.",
  },
  'compose': {
    is: 'annotation', on: ['workload'], setBy: 'shoal', restore: 'keep', needs: null,
    help: 'What `shoal deploy` remembers about the service.',
  },
  'compose-inner': {
    is: 'annotation', on: ['PersistentVolumeClaim'], setBy: 'shoal', restore: 'keep', needs: null,
    help: 'The volumes of the folders inside its folder are mounted into it.',
  },
  'compose-path': {
    is: 'annotation', on: ['PersistentVolumeClaim'], setBy: 'shoal', restore: 'keep', needs: null,
    help: 'A hash of the path of the folder that it replaces.',
  },
  'compose-source': {
    is: 'annotation', on: ['PersistentVolumeClaim'], setBy: 'shoal', restore: 'keep', needs: null,
    help: 'The volume or folder of the compose file that it holds.',
  },
  'concurrent-writers': {
    is: 'annotation', on: ['Pod'], setBy: 'user', value: boolean, restore: 'keep', needs: null,
    help: "A Deployment's old and new pod may [write to their claims at the same time](deploying.md#volumes-with-two-writers), if both have it.",
  },
  'confined': {
    is: 'label', on: ['Namespace'], setBy: 'administrator', value: text, restore: 'keep', needs: null,
    help: 'It is [confined](../operating/colleagues.md#confinement). It may also run the images of the namespace that the value names.',
  },
  'confined-claim': {
    is: 'annotation', on: ['PersistentVolumeClaim'], setBy: 'shoal', restore: 'keep', needs: null,
    help: 'It was created in a confined namespace, so `open-to` applies to it.',
  },
  'copied-from': {
    is: 'annotation', on: ['Namespace'], setBy: 'administrator', value: text, restore: 'keep', needs: null,
    help: 'The namespace whose data may [replace its own](../operating/restoring.md#refreshing-a-copy). `shoal restore --as` sets it.',
  },
  'copies': {
    is: 'annotation', on: ['PersistentVolume'], setBy: 'administrator', value: count, restore: 'keep', needs: null,
    help: 'Its [number of copies](../guides/replicated-volumes.md).',
  },
  'copy-of': {
    is: 'annotation', on: ['Secret', 'Ingress'], setBy: 'shoal', restore: 'keep', needs: null,
    help: 'The certificate that it copies for Traefik.',
  },
  'cordoned-by': {
    is: 'annotation', on: ['Node'], setBy: 'shoal', restore: 'drop', needs: null,
    help: 'The chore that cordoned it. The cordon ends with that chore, unless you remove this annotation.',
  },
  'credential-version': {
    is: 'annotation', on: ['Pod'], setBy: 'shoal', restore: 'keep', needs: null,
    help: 'Restarts external-dns when its credential changes.',
  },
  'data': {
    is: 'annotation', on: ['PersistentVolume'], setBy: 'node', restore: 'keep', needs: null,
    help: 'Whether its [files](../guides/storage.md) have been created.',
  },
  'data-journal': {
    is: 'annotation', on: ['PersistentVolumeClaim'], setBy: 'user', value: boolean, restore: 'keep', needs: null,
    help: 'Whether the replicated volume [journals its data](../guides/replicated-volumes.md#data-journaling) from its next mount on. Without it, all do but those of recognised databases.',
  },
  'deleting-data-since': {
    is: 'annotation', on: ['PersistentVolume'], setBy: 'node', restore: 'keep', needs: null,
    help: 'When its node began to delete its files.',
  },
  'depends-on': {
    is: 'annotation', on: ['workload'], setBy: 'user', value: text, restore: 'keep', needs: null,
    help: 'The Services that it needs, for a [rehearsal](../simulating/rehearse.md).',
  },
  'devices': {
    is: 'annotation', on: ['Pod'], setBy: 'user', value: text, restore: 'keep', needs: null,
    help: "The node's devices for its containers, as `SOURCE:TARGET:PERMISSIONS,…`.",
  },
  'dns-alias': {
    is: 'annotation', on: ['Service'], setBy: 'user', value: text, restore: 'keep', needs: null,
    help: 'A second name in DNS: its own, with underscores in place of some hyphens.',
  },
  'docker-resolver': {
    is: 'annotation', on: ['Pod'], setBy: 'user', value: boolean, restore: 'keep', needs: null,
    help: "It also reaches cluster DNS at Docker's 127.0.0.11, and has Docker's [CPU weight](process-limits.md).",
  },
  'domains': {
    is: 'annotation', on: ['Namespace'], setBy: 'shoal', restore: 'keep', needs: null,
    help: 'The [domains that it owns](../guides/ingress.md).',
  },
  'drain-guard': {
    is: 'label', on: ['Pod'], setBy: 'shoal', restore: 'keep', needs: null,
    help: 'It [holds up a drain](../guides/replicated-volumes.md).',
  },
  'drill': {
    is: 'label', on: ['Pod', 'Secret'], setBy: 'shoal', restore: 'keep', needs: null,
    help: 'It exists only for a drill.',
  },
  'drill-command': {
    is: 'annotation', on: ['PersistentVolumeClaim'], setBy: 'user', value: text, restore: 'keep', needs: null,
    help: 'A command that checks its restored files in a [drill](../operating/drills.md).',
  },
  'drill-image': {
    is: 'annotation', on: ['PersistentVolumeClaim'], setBy: 'user', value: text, restore: 'keep', needs: null,
    help: "The image that runs the drill's command.",
  },
  'drill-service': {
    is: 'annotation', on: ['PersistentVolumeClaim'], setBy: 'user', value: text, restore: 'keep', needs: null,
    help: "The container whose image, paths and variables the drill's command gets. By default, one that writes the claim.",
  },
  'enforce-sizes': {
    is: 'label', on: ['Namespace'], setBy: 'administrator', value: boolean, restore: 'keep', needs: null,
    help: 'Pods [stop](../guides/storage.md#claims) if they write to a local volume that has outgrown its size.',
  },
  'external-ipv6': {
    is: 'annotation', on: ['Ingress', 'HTTPRoute'], setBy: 'user', value: boolean, restore: 'keep', needs: null,
    help: 'Its [AAAA records](../guides/ipv6.md#aaaa-records) lead to a proxy in front of the cluster.',
  },
  'failures': {
    is: 'annotation', on: ['Node'], setBy: 'node', restore: 'drop', needs: null,
    help: 'Its recent internal errors.',
  },
  'fast-failover': {
    is: 'annotation', on: ['workload'], setBy: 'user', value: boolean, restore: 'keep', needs: null,
    help: "An operator's pods [show a lost node at once](failure-signals.md).",
  },
  'fenced-failover-seconds': {
    is: 'annotation', on: ['Pod'], setBy: 'user', value: count, restore: 'keep', needs: null,
    help: 'The lease of [fenced failover](../guides/fencing.md).',
  },
  'fenced-pod': {
    is: 'annotation', on: ['Lease'], setBy: 'node', restore: 'keep', needs: null,
    help: 'The pod that runs under it.',
  },
  'fenced-volumes': {
    is: 'annotation', on: ['Lease'], setBy: 'node', restore: 'keep', needs: null,
    help: 'The replicated volumes of that pod.',
  },
  'finish-on-success': {
    is: 'annotation', on: ['Pod'], setBy: 'user', value: boolean, restore: 'keep', needs: null,
    help: 'A container that exits with 0 by itself is not restarted.',
  },
  'floating-ip-support': {
    is: 'annotation', on: ['Node'], setBy: 'node', restore: 'drop', needs: null,
    help: 'Whether it can hold floating addresses.',
  },
  'former-min-copies': {
    is: 'annotation', on: ['PersistentVolume'], setBy: 'shoal', restore: 'keep', needs: null,
    help: 'The minimum that it gets back once the cluster has [enough servers](../operating/small-clusters.md#copies).',
  },
  'gpu-needs': {
    is: 'annotation', on: ['Pod'], setBy: 'user', value: text, restore: 'keep', needs: 'gpus',
    help: 'Which GPUs its containers with `shoal.dev/shared-gpu` get, as JSON.',
  },
  'gpus': {
    is: 'annotation', on: ['Node'], setBy: 'node', restore: 'drop', needs: null,
    help: 'Its GPUs, and the state of their driver.',
  },
  'gpus-allowed': {
    is: 'label', on: ['Namespace'], setBy: 'administrator', value: boolean, restore: 'keep', needs: null,
    help: 'Although it is [confined](../operating/colleagues.md#confinement), its pods may use GPUs.',
  },
  'halted-revision': {
    is: 'annotation', on: ['Pod'], setBy: 'shoal', restore: 'keep', needs: null,
    help: "The revision at which its DaemonSet's rollout had stopped before a restore.",
  },
  'handover': {
    is: 'annotation', on: ['Service'], setBy: 'shoal', restore: 'drop', needs: null,
    help: 'Since when new connections wait for the successor of its last pod.',
  },
  'host-gateway': {
    is: 'annotation', on: ['Pod'], setBy: 'user', value: text, restore: 'keep', needs: null,
    help: 'Names in its /etc/hosts for the address of its node, separated by commas.',
  },
  'ingress-uses-endpoints': {
    is: 'annotation', on: ['Service'], setBy: 'shoal', restore: 'keep', needs: null,
    help: 'Why Traefik bypasses its cluster IP.',
  },
  'inspect-image': {
    is: 'annotation', on: ['Pod'], setBy: 'shoal', restore: 'keep', needs: null,
    help: "It only reports its images' settings, and never starts.",
  },
  'ingress-load': {
    is: 'annotation', on: ['Node'], setBy: 'node', restore: 'drop', needs: null,
    help: 'The sites that have reached their [bound on open requests](ingress.md#open-requests) there.',
  },
  'ingress-revision': {
    is: 'annotation', on: ['DaemonSet'], setBy: 'shoal', restore: 'keep', needs: null,
    help: 'Tells whether the [ingress](../guides/ingress.md) needs an update.',
  },
  'io-cost-error': {
    is: 'annotation', on: ['Node'], setBy: 'node', restore: 'drop', needs: null,
    help: 'Why its `--io-cost` has no effect.',
  },
  'ipv6': {
    is: 'annotation', on: ['Node'], setBy: 'node', restore: 'drop', needs: null,
    help: 'Its address for [IPv6 visitors](../guides/ipv6.md), and the nodes that it reaches.',
  },
  'keep-preview': {
    is: 'annotation', on: ['Namespace'], setBy: 'administrator', value: boolean, restore: 'original', needs: null,
    help: "The [preview](../guides/previews.md) doesn't expire. `shoal preview keep` sets it.",
  },
  'keep-volume': {
    is: 'annotation', on: ['PersistentVolumeClaim'], setBy: 'user', value: boolean, restore: 'drop', needs: null,
    help: 'Once it is deleted, its volume is [kept for a day](../guides/storage.md#deleted-data) even if a CSI driver provides it, or the feature level is below 12.',
  },
  'kept': {
    is: 'annotation', on: ['PersistentVolume'], setBy: 'shoal', restore: 'keep', needs: null,
    help: 'What it remembers of its [deleted claim](../guides/storage.md#deleted-data).',
  },
  'kept-at': {
    is: 'annotation', on: ['PersistentVolumeClaim'], setBy: 'shoal', restore: 'drop', needs: null,
    help: 'When `shoal compose down -v` began. Claims with the same time come back together.',
  },
  'lans': {
    is: 'annotation', on: ['Node'], setBy: 'node', restore: 'drop', needs: null,
    help: 'Its [networks](../guides/networking.md).',
  },
  'listening-ports': {
    is: 'annotation', on: ['Node'], setBy: 'node', restore: 'drop', needs: null,
    help: 'The ports that its own programs use.',
  },
  'local-data': {
    is: 'annotation', on: ['workload'], setBy: 'user', value: oneOf('important', 'disposable'), restore: 'keep', needs: null,
    help: 'Whether the status, `shoal leave` and [rehearsals](../simulating/rehearse.md) count the loss of its local files.',
  },
  'local-fallback': {
    is: 'annotation', on: ['Service'], setBy: 'user', value: boolean, restore: 'keep', needs: null,
    help: "With `externalTrafficPolicy: Local`, a node without an endpoint uses the other nodes'.",
  },
  'lone': {
    is: 'annotation', on: ['Deployment', 'ReplicaSet'], setBy: 'user', value: boolean, restore: 'keep', needs: 'lone-workers',
    help: "A Deployment's single replica [never runs twice](deploying.md#lone-workers).",
  },
  'lowered-by': {
    is: 'annotation', on: ['PersistentVolume'], setBy: 'shoal', restore: 'drop', needs: null,
    help: 'The chore that lowered its minimum of copies. The minimum rises again if that chore is abandoned.',
  },
  'maintenance-until': {
    is: 'annotation', on: ['Node'], setBy: 'administrator', value: time, restore: 'drop', needs: null,
    help: 'Holds back the alarms that its absence causes until this time, which is at most 30 minutes ahead.',
  },
  'memory-budget': {
    is: 'annotation', on: ['Node'], setBy: 'node', restore: 'drop', needs: null,
    help: 'Its [memory](limits.md#memory).',
  },
  'min-copies': {
    is: 'annotation', on: ['PersistentVolume'], setBy: 'administrator', value: count, restore: 'keep', needs: null,
    help: 'The [copies that a write needs](../guides/replicated-volumes.md).',
  },
  'moving-to': {
    is: 'annotation', on: ['Pod'], setBy: 'shoal', restore: 'drop', needs: null,
    help: 'The node to which the planner is moving it. Empty on a spare that gives way.',
  },
  'needs-replicas': {
    is: 'annotation', on: ['workload'], setBy: 'user', value: replicas, restore: 'keep', needs: null,
    help: 'How many replicas it needs in order to serve, for the status and for a [rehearsal](../simulating/rehearse.md).',
  },
  'networks': {
    is: 'annotation', on: ['Namespace'], setBy: 'shoal', restore: 'keep', needs: null,
    help: "The project's services that are on [networks of several projects](../guides/isolation.md#sharing-a-network).",
  },
  'no-hairpin': {
    is: 'annotation', on: ['Node'], setBy: 'node', restore: 'drop', needs: null,
    help: "Its router doesn't forward to it from its own LAN.",
  },
  'node-uid': {
    is: 'annotation', on: ['VolumeAttachment'], setBy: 'shoal', restore: 'keep', needs: null,
    help: 'The Node that it was attached to.',
  },
  'offline': {
    is: 'annotation', on: ['Pod'], setBy: 'shoal', restore: 'keep', needs: null,
    help: 'It has only a loopback interface.',
  },
  'not-fenced': {
    is: 'annotation', on: ['Lease'], setBy: 'node', restore: 'keep', needs: null,
    help: "Why the node can't fence this [scheduled run](../guides/schedules.md#when-a-node-is-lost) or lone worker.",
  },
  'old-public-ports': {
    is: 'annotation', on: ['Service'], setBy: 'shoal', restore: 'keep', needs: null,
    help: 'The ports that a rollback has left [open by the old default](deploying.md#ports-from-before-0120).',
  },
  'one-off': {
    is: 'label', on: ['Pod'], setBy: 'shoal', restore: 'keep', needs: null,
    help: 'It belongs to `shoal compose run` or `data`, or to a scheduled command.',
  },
  'open-to': {
    is: 'annotation', on: ['PersistentVolume', 'StorageClass', 'Namespace'], setBy: 'administrator', value: text, restore: 'keep', needs: null,
    help: 'The [confined namespaces](../operating/colleagues.md#confinement) that may claim it, with commas, or `*`. On a Namespace, those that [may connect](../guides/networking.md#closed-namespaces).',
  },
  'partial-copy': {
    is: 'annotation', on: ['PersistentVolumeClaim'], setBy: 'shoal', restore: 'keep', needs: null,
    help: 'An import may have left part of a copy beside its files.',
  },
  'password-secret': {
    is: 'annotation', on: ['Ingress'], setBy: 'user', value: text, restore: 'keep', needs: null,
    help: 'A Secret of type `kubernetes.io/basic-auth`, with the name and password that visitors must give.',
  },
  'paused': {
    is: 'annotation', on: ['Node'], setBy: 'node', restore: 'drop', needs: null,
    help: 'The controllers that `--pause` names.',
  },
  'peer-id': {
    is: 'annotation', on: ['Node', 'VolumeAttachment'], setBy: 'node', restore: 'keep', needs: null,
    help: "The identity of the node's peer.",
  },
  'port-ranges': {
    is: 'annotation', on: ['Service'], setBy: 'user', value: portRanges, restore: 'keep', needs: 'port-ranges',
    help: 'Such as `10000-13000/UDP`. The listed port 10000 then stands for [the whole range](deploying.md#ranges-of-ports), and each port keeps its number.',
  },
  'preview': {
    is: 'annotation', on: ['Namespace'], setBy: 'shoal', restore: 'original', needs: null,
    help: 'It is a [preview](../guides/previews.md): its holder, domains, lifetime and age, as JSON.',
  },
  'preview-holder': {
    is: 'label', on: ['RoleBinding'], setBy: 'shoal', restore: 'keep', needs: null,
    help: 'The colleague whom it lets into a preview.',
  },
  'preview-terms': {
    is: 'annotation', on: ['ServiceAccount'], setBy: 'shoal', restore: 'keep', needs: null,
    help: 'The previews that the colleague may open, as JSON.',
  },
  'process-limits': {
    is: 'annotation', on: ['Pod'], setBy: 'user', value: text, restore: 'keep', needs: null,
    help: "Its containers' [limits of processes, ulimits and CPU shares](process-limits.md), as JSON.",
  },
  'protected': {
    is: 'annotation', on: ['Namespace'], setBy: 'administrator', value: oneOf('administrator', 'holder'), restore: 'keep', needs: null,
    help: 'Left by release 0.11.0. On a preview, `administrator` counts as `keep-preview`.',
  },
  'public-address': {
    is: 'annotation', on: ['Node'], setBy: 'administrator', value: ipv4, restore: 'drop', needs: null,
    help: 'The address to [publish in DNS](../guides/rented-servers.md).',
  },
  'public-host': {
    is: 'annotation', on: ['Service'], setBy: 'shoal', restore: 'keep', needs: null,
    help: "The compose service has [`x-shoal.public`](deploying.md#the-hosts-network).",
  },
  'public-ports': {
    is: 'annotation', on: ['Service'], setBy: 'user', value: portList, restore: 'keep', needs: null,
    help: "The only ports of a load balancer that [admit everyone](../guides/networking.md#access-from-outside).",
  },
  'reached-limits': {
    is: 'annotation', on: ['Node'], setBy: 'node', restore: 'drop', needs: null,
    help: 'The namespaces that it has lately [kept](../guides/isolation.md) from taking all of its disk or process IDs.',
  },
  'reaches-all': {
    is: 'label', on: ['Namespace'], setBy: 'administrator', value: boolean, restore: 'keep', needs: 'closed-projects',
    help: "Its pods [may connect](../guides/isolation.md#network) to every closed namespace, as a monitor's must.",
  },
  'ready-ports': {
    is: 'annotation', on: ['Pod'], setBy: 'user', value: text, restore: 'keep', needs: null,
    help: 'Further ports, separated by commas, any of which passes the TCP readiness probe of its first container.',
  },
  'rebalance': {
    is: 'annotation', on: ['Pod'], setBy: 'user', value: boolean, restore: 'keep', needs: null,
    help: 'Whether it may be [rebalanced](../operating/failures.md#rebalancing).',
  },
  'reboot': {
    is: 'annotation', on: ['Node'], setBy: 'shoal', restore: 'drop', needs: null,
    help: 'How far `shoal reboot` has got. Nodes that await their turn have a taint of this name.',
  },
  'redirect-www': {
    is: 'annotation', on: ['Ingress'], setBy: 'user', value: boolean, restore: 'keep', needs: null,
    help: 'Redirects `www.HOST` to `HOST`, where it has rules for both.',
  },
  'replication': {
    is: 'annotation', on: ['PersistentVolumeClaim'], setBy: 'shoal', restore: 'keep', needs: null,
    help: 'It [named no class](../guides/storage.md#which-class-a-claim-gets): `undecided` until its first pod has a node, and then `no-room`, `no-nodes` or `no-quota` if that kept it local.',
  },
  'restart-order': {
    is: 'annotation', on: ['Pod'], setBy: 'shoal', restore: 'drop', needs: null,
    help: 'The last order to restart its container for [a failing health check](deploying.md#restarting-a-hung-service).',
  },
  'restarting': {
    is: 'annotation', on: ['Node'], setBy: 'node', restore: 'drop', needs: null,
    help: 'Its peer [stopped cleanly](../operating/failures.md).',
  },
  'restored-at': {
    is: 'annotation', on: ['PersistentVolumeClaim'], setBy: 'node', restore: 'keep', needs: null,
    help: 'When its restore ended.',
  },
  'rescheduled-at': {
    is: 'annotation', on: ['CronJob'], setBy: 'shoal', restore: 'drop', needs: null,
    help: "When the times of this [scheduled command](../guides/schedules.md) last changed. Earlier times aren't made up for.",
  },
  'restoring': {
    is: 'annotation', on: ['Namespace'], setBy: 'shoal', restore: 'keep', needs: null,
    help: 'The backup from which it is being restored.',
  },
  'route-uses-endpoints': {
    is: 'annotation', on: ['Service'], setBy: 'shoal', restore: 'keep', needs: null,
    help: "Why Traefik picks its pods itself for an [HTTPRoute](../guides/gateway-api.md#backends).",
  },
  'run-of': {
    is: 'label', on: ['Pod', 'Job'], setBy: 'shoal', restore: 'keep', needs: null,
    help: 'The service that `shoal compose run` or a schedule started it for.',
  },
  'runtime': {
    is: 'label', on: ['Node'], setBy: 'node', restore: 'drop', needs: null,
    help: 'Its [container runtime](../operating/runtimes.md).',
  },
  'runtime-features': {
    is: 'annotation', on: ['Node'], setBy: 'node', restore: 'drop', needs: null,
    help: 'What its engine supports.',
  },
  'schedule': {
    is: 'label', on: ['Job', 'Pod'], setBy: 'shoal', restore: 'keep', needs: null,
    help: 'The CronJob of the [scheduled command](../guides/schedules.md) that it is a run of.',
  },
  'scratch': {
    is: 'annotation', on: ['Pod'], setBy: 'user', value: text, restore: 'keep', needs: null,
    help: "A compose service's paths, separated by commas, in which a database is only a cache.",
  },
  'seeds-volumes': {
    is: 'annotation', on: ['Job'], setBy: 'shoal', restore: 'keep', needs: null,
    help: 'In the output of `shoal deploy --print --nodes`: the Job fills new volumes with the files of an image.',
  },
  'shares-domains': {
    is: 'annotation', on: ['Ingress', 'HTTPRoute', 'GRPCRoute', 'TLSRoute', 'Gateway'], setBy: 'administrator',
    value: boolean, restore: 'keep', needs: null,
    help: "It may serve [other namespaces' domains](../guides/ingress.md).",
  },
  'short-of-room': {
    is: 'annotation', on: ['Node'], setBy: 'node', restore: 'drop', needs: null,
    help: 'Its disk is too full to keep [deleted data](../guides/storage.md#deleted-data).',
  },
  'single-copy': {
    is: 'annotation', on: ['PersistentVolumeClaim'], setBy: 'user', value: boolean, restore: 'keep', needs: null,
    help: 'It is local on purpose, and [raises no alarm](../operating/health.md).',
  },
  'single-replica': {
    is: 'annotation', on: ['Pod'], setBy: 'shoal', restore: 'keep', needs: null,
    help: 'It is the only replica of its Deployment.',
  },
  'site-check': {
    is: 'annotation', on: ['Ingress'], setBy: 'shoal', restore: 'keep', needs: null,
    help: 'The path from `x-shoal.check`, or `off`.',
  },
  'site-failed': {
    is: 'annotation', on: ['Ingress'], setBy: 'shoal', restore: 'original', needs: null,
    help: 'When a deployment found that its page answers with a server error.',
  },
  'site-guards': {
    is: 'annotation', on: ['Ingress'], setBy: 'shoal', restore: 'keep', needs: null,
    help: 'The guards among its site options, such as `allowlist,sign-in`.',
  },
  'site-options': {
    is: 'annotation', on: ['Ingress'], setBy: 'shoal', restore: 'keep', needs: 'site-options',
    help: "The Secret with the middlewares from `x-shoal` and from Traefik's labels.",
  },
  'site-router': {
    is: 'annotation', on: ['Ingress'], setBy: 'shoal', restore: 'keep', needs: null,
    help: "The router in the compose file's labels that it serves.",
  },
  'start-after': {
    is: 'annotation', on: ['workload'], setBy: 'shoal', restore: 'keep', needs: null,
    help: 'In the output of `shoal deploy --print --nodes`: the workloads that a [scenario](../simulating/scenarios.md#compose-projects) starts before this one.',
  },
  'start-after-ready': {
    is: 'annotation', on: ['workload'], setBy: 'shoal', restore: 'keep', needs: null,
    help: 'Likewise those that must be available or complete first.',
  },
  'skip-overlaps': {
    is: 'annotation', on: ['CronJob'], setBy: 'user', value: boolean, restore: 'keep', needs: 'compose-jobs',
    help: 'With `concurrencyPolicy: Forbid`, a run that is due during another is left out, and does not start after it.',
  },
  'stopped-replicas': {
    is: 'annotation', on: ['workload'], setBy: 'shoal', restore: 'keep', needs: null,
    help: 'The replicas that it had before it was stopped or finished.',
  },
  'successor-of': {
    is: 'annotation', on: ['Pod'], setBy: 'shoal', restore: 'drop', needs: null,
    help: 'The pod whose place it took in a move.',
  },
  'surge-until': {
    is: 'annotation', on: ['Pod'], setBy: 'shoal', restore: 'drop', needs: null,
    help: 'Until then its ReplicaSet runs one more pod, because a drain or the planner is about to evict this one.',
  },
  'swarm-task': {
    is: 'annotation', on: ['Pod'], setBy: 'shoal', restore: 'keep', needs: 'swarm-names',
    help: "Its node fills in [Swarm's templates](deploying.md#swarms-templates-and-names) in its variables and its host name.",
  },
  'suspended': {
    is: 'annotation', on: ['workload'], setBy: 'shoal', restore: 'keep', needs: null,
    help: 'In a restored copy, the replicas that it had. A node selector or a scheduling gate of this name holds DaemonSets and pods back.',
  },
  'test-address': {
    is: 'annotation', on: ['Pod'], setBy: 'shoal', restore: 'keep', needs: null,
    help: 'In a simulated [test template](../simulating/test-templates.md): the address that it keeps.',
  },
  'test-container-stem': {
    is: 'annotation', on: ['Pod'], setBy: 'shoal', restore: 'keep', needs: null,
    help: 'Likewise: the name that Compose gives its container, without the number.',
  },
  'test-may-exit': {
    is: 'annotation', on: ['Pod'], setBy: 'shoal', restore: 'keep', needs: null,
    help: 'Likewise: its compose file has it restarted, so an exit is no finding.',
  },
  'test-network-owner': {
    is: 'annotation', on: ['Pod'], setBy: 'shoal', restore: 'keep', needs: null,
    help: 'Likewise: the service whose network this suite shares.',
  },
  'test-published-ports': {
    is: 'annotation', on: ['Pod'], setBy: 'shoal', restore: 'keep', needs: null,
    help: 'Likewise: the ports that its compose file publishes, on which it must listen.',
  },
  'test-replica': {
    is: 'label', on: ['Pod'], setBy: 'shoal', restore: 'keep', needs: null,
    help: 'Likewise: its number among the replicas of its service.',
  },
  'test-shared-aliases': {
    is: 'annotation', on: ['Pod'], setBy: 'shoal', restore: 'keep', needs: null,
    help: 'Likewise: the aliases that it shares with another service.',
  },
  'tls-acme': {
    is: 'annotation', on: ['Ingress', 'HTTPRoute'], setBy: 'user', value: boolean, restore: 'keep', needs: null,
    help: '[Get a certificate](../guides/ingress.md).',
  },
  'tls-secret': {
    is: 'annotation', on: ['HTTPRoute'], setBy: 'user', value: secretName, restore: 'keep', needs: 'gateway-api',
    help: 'The Secret with the [certificate](../guides/gateway-api.md#certificates) for its hosts.',
  },
  'unconfined': {
    is: 'annotation', on: ['RoleBinding', 'ClusterRoleBinding'], setBy: 'administrator', value: boolean, restore: 'keep', needs: null,
    help: 'The grant may reach beyond its namespace.',
  },
  'undone-images': {
    is: 'annotation', on: ['Pod'], setBy: 'shoal', restore: 'keep', needs: null,
    help: 'The images that `kubectl rollout undo` replaced.',
  },
  'unfinished-import': {
    is: 'annotation', on: ['PersistentVolumeClaim'], setBy: 'shoal', restore: 'keep', needs: null,
    help: 'An import into it has not ended.',
  },
  'unready-fallback': {
    is: 'annotation', on: ['Service'], setBy: 'user', value: boolean, restore: 'keep', needs: null,
    help: 'While no endpoint serves, connections go to those that are not ready yet.',
  },
  unrouted: {
    is: 'annotation', on: ['Pod'], setBy: 'shoal', restore: 'drop', needs: null,
    help: "No node's rules lead to it any more, so its [drain](ingress.md#drains) ends with its last connection.",
  },
  'unused-gpus': {
    is: 'label', on: ['Node'], setBy: 'user', value: boolean, restore: 'keep', needs: null,
    help: 'Its GPUs are left unused on purpose, and [raise no problem](../guides/gpus.md#problems).',
  },
  'use': {
    is: 'annotation', on: ['PersistentVolume'], setBy: 'node', restore: 'keep', needs: null,
    help: 'Its used and free space, or `missing` if its directory is gone.',
  },
  'used-bytes': {
    is: 'annotation', on: ['PersistentVolume'], setBy: 'node', restore: 'keep', needs: null,
    help: 'Its size on disk, while that exceeds its capacity.',
  },
  'velero-hooks': {
    is: 'annotation', on: ['Pod', 'Namespace'], setBy: 'user', value: boolean, restore: 'keep', needs: null,
    help: '[Backups](../operating/backup.md) run the hooks that were written for Velero.',
  },
  'volume-copies': {
    is: 'label', on: ['Node'], setBy: 'administrator', value: oneOf('none'), restore: 'drop', needs: null,
    help: 'It gets no new copies of replicated volumes.',
  },
  'volume-task': {
    is: 'label', on: ['Pod', 'PersistentVolumeClaim'], setBy: 'shoal', restore: 'keep', needs: null,
    help: 'It exists only for a backup, a restore or a move.',
  },
  'wireguard': {
    is: 'annotation', on: ['Node'], setBy: 'node', restore: 'drop', needs: null,
    help: 'Its [key and detours](../operating/wireguard.md).',
  },
  'withheld': {
    is: 'annotation', on: ['Ingress'], setBy: 'shoal', restore: 'keep', needs: 'withheld-routes',
    help: "Its routes answer 403, because Traefik would ignore [this annotation](ingress.md#guards-of-other-controllers).",
  },
  'witness': {
    is: 'label', on: ['Node'], setBy: 'shoal', restore: 'drop', needs: null,
    help: 'It is a [witness](../operating/small-clusters.md).',
  },
  'worker': {
    is: 'label', on: ['Node'], setBy: 'node', restore: 'drop', needs: null,
    help: 'It is a [worker](../operating/workers.md).',
  },
  'write-through': {
    is: 'annotation', on: ['PersistentVolumeClaim', 'PersistentVolume'], setBy: 'user', value: oneOf('auto', 'always', 'never'),
    restore: 'keep', needs: null,
    help: 'Whether the replicated volume [writes through](../guides/replicated-volumes.md#speed) from its next mount on.',
  },
  'writes-dns': {
    is: 'label', on: ['workload', 'Pod'], setBy: 'shoal', restore: 'keep', needs: null,
    help: 'A [restore](../guides/rented-servers.md) leaves it out.',
  },
} satisfies Record<string, KeyDeclaration>;
