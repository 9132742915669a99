// Each node's pod network plan against the NetworkPolicies, host ports and nodes in its state (docs/guides/networking.md).

import { networkPolicies } from '../../../../cluster/objects/kinds/network-policy.ts';
import type {
  NetworkPolicy,
  PolicyPeer,
  PolicyPort,
  PolicyType,
} from '../../../../cluster/objects/kinds/network-policy.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import type { Node, Pod } from '../../../../cluster/objects/types.ts';
import type { AllowRule, NetworkPlan } from '../../../../cluster/ports/pod-network.ts';
import { isOver } from '../facts/phases.ts';
import { firstFinding, lasting, mismatch, skipUnchanged } from './audit.ts';
import type { Audit } from './audit.ts';
import { addressOf, isInRange, nameOf, selects } from '../facts/objects.ts';
import type { View } from '../facts/view.ts';

const oracle = 'policies-hold';
const outsiders = ['192.0.2.7', '192.0.2.200', '198.51.100.1'];
/** On both sides of each bound that simulated users choose. */
const samplePorts = [53, 80, 8079, 8080, 8081, 8085, 8086, 9090].flatMap((port) =>
  (['TCP', 'UDP'] as const).map((protocol) => ({ port, protocol })),
);

interface Connection {
  /** The other end, and the pods that have its address. */
  readonly ip: string;
  readonly others: readonly Pod[];
  readonly port: number;
  readonly protocol: string;
}

export function auditNetworkPolicies(): Audit {
  const ifChanged = skipUnchanged();
  return {
    agents: ['pod-network'],
    drift(node, view) {
      const plan = node.networkPlan();
      const read = [resources.pods, resources.nodes, resources.namespaces, networkPolicies];
      const finding = ifChanged(node, [plan, ...read.map((resource) => view.list(resource))], () => {
        const pods = view
          .list<Pod>(resources.pods)
          .filter((pod) => pod.spec.nodeName === node.name && hasOwnAddress(pod));
        return (
          firstFinding(oracle, [plan], (own) =>
            own === null ? 'the node has no network plan' : wrongNodes(view, own),
          ) ?? firstFinding(oracle, pods, (pod) => wrongPod(view, pod, plan))
        );
      });
      return lasting(2_500, finding);
    },
  };
}

const hasOwnAddress = (pod: Pod): boolean => pod.spec.hostNetwork !== true && !isOver(pod);

function wrongNodes(view: View, plan: NetworkPlan): string | null {
  const wanted = view
    .list<Node>(resources.nodes)
    .filter(({ metadata }) => metadata.annotations?.['shoal.dev/peer-id'] !== undefined)
    .map(({ metadata, spec, status }) => [
      metadata.name,
      status?.addresses?.find(({ type }) => type === 'InternalIP')?.address,
      spec?.podCIDR === undefined ? null : addressOf(spec.podCIDR.split('/')[0] ?? ''),
    ]);
  return mismatch(`the node's network plan`, {
    nodes: [plan.nodes.map(({ name, address, subnet }) => [name, address, subnet?.base]), wanted],
  });
}

function wrongPod(view: View, pod: Pod, plan: NetworkPlan | null): string | null {
  const planned = plan?.pods.find(({ uid }) => uid === pod.metadata.uid);
  if (planned === undefined) return `the node's network plan lacks pod ${nameOf(pod)}`;
  const hostPorts = pod.spec.containers.flatMap(({ ports = [] }) => ports).filter(({ hostPort }) => hostPort);
  const describe = ({ hostPort, containerPort, protocol }: (typeof hostPorts)[number]): string =>
    `${hostPort}:${containerPort}/${protocol}`;
  return (
    mismatch(nameOf(pod), { 'the host ports': [planned.hostPorts.map(describe), hostPorts.map(describe)] }) ??
    wrongRules(view, pod, 'Ingress', planned.ingress) ??
    wrongRules(view, pod, 'Egress', planned.egress)
  );
}

function wrongRules(view: View, pod: Pod, type: PolicyType, rules: readonly AllowRule[] | null): string | null {
  const policies = view
    .list<NetworkPolicy>(networkPolicies, pod.metadata.namespace)
    .filter(({ spec }) => spec?.policyTypes?.includes(type) && selects(spec.podSelector ?? {}, pod));
  if (policies.length === 0 || rules === null) {
    return mismatch(nameOf(pod), { [`${type} isolation`]: [rules !== null, policies.length > 0] });
  }
  // A boundary only narrows, so a connection needs the consent of each layer.
  const layers = [...Map.groupBy(policies, ({ metadata }) => metadata.labels?.['shoal.dev/boundary']).values()];
  const addressed = view.list<Pod>(resources.pods).filter(({ status }) => status?.podIP !== undefined);
  const byAddress = Map.groupBy(addressed, ({ status }) => status?.podIP ?? '');
  for (const ip of [...outsiders, ...byAddress.keys()]) {
    for (const { port, protocol } of samplePorts) {
      const connection = { ip, others: (byAddress.get(ip) ?? []).filter(hasOwnAddress), port, protocol };
      const isAllowed = layers.every((layer) => layer.some((policy) => allows(view, policy, type, pod, connection)));
      if (isAllowed === rules.some((rule) => passes(rule, connection))) continue;
      return (
        `${type} of ${nameOf(pod)} with ${ip} on ${port}/${protocol} is ${isAllowed ? 'blocked' : 'let through'}, ` +
        `but its policies ${isAllowed ? 'allow' : 'deny'} it`
      );
    }
  }
  return null;
}

function passes({ peers, except, ports }: AllowRule, { ip, port, protocol }: Connection): boolean {
  if (ports !== null && (ports.protocol !== protocol || port < ports.first || port > ports.last)) return false;
  const address = addressOf(ip);
  const has = (ranges: AllowRule['peers']): boolean =>
    ranges.some(({ base, size }) => address >= base && address < base + size);
  return has(peers) && !has(except);
}

function allows(
  view: View,
  { spec, metadata }: NetworkPolicy,
  type: PolicyType,
  pod: Pod,
  connection: Connection,
): boolean {
  const { ip, others, port, protocol } = connection;
  const isPeer = ({ ipBlock, namespaceSelector, podSelector = {} }: PolicyPeer, other: Pod | undefined): boolean => {
    if (ipBlock !== undefined) {
      return isInRange(ip, ipBlock.cidr) && !ipBlock.except?.some((cidr) => isInRange(ip, cidr));
    }
    const home = other && view.get(resources.namespaces, '', other.metadata.namespace);
    if (!other || !home || !selects(podSelector, other)) return false;
    return namespaceSelector === undefined ? nameOf(home) === metadata.namespace : selects(namespaceSelector, home);
  };
  const isPort = (wanted: PolicyPort, receiver: Pod | undefined): boolean => {
    if ((wanted.protocol ?? 'TCP') !== protocol) return false;
    if (typeof wanted.port !== 'string') {
      return wanted.port === undefined || (port >= wanted.port && port <= (wanted.endPort ?? wanted.port));
    }
    return (
      receiver?.spec.containers
        .flatMap(({ ports = [] }) => ports)
        .some((each) => each.name === wanted.port && each.containerPort === port && each.protocol === protocol) === true
    );
  };
  return ((type === 'Ingress' ? spec?.ingress : spec?.egress) ?? []).some(({ from, to, ports = [] }) =>
    [undefined, ...others].some((other) => {
      const peers = from ?? to ?? [];
      return (
        (ports.length === 0 || ports.some((each) => isPort(each, type === 'Ingress' ? pod : other))) &&
        (peers.length === 0 || peers.some((peer) => isPeer(peer, other)))
      );
    }),
  );
}

/** Whether the pod's queries for outside names must be refused. Null where that depends on how a rule names DNS. */
export function deniesOutsideNames(view: View, pod: Pod): boolean | null {
  const policies = view
    .list<NetworkPolicy>(networkPolicies, pod.metadata.namespace)
    .filter(({ spec }) => spec?.policyTypes?.includes('Egress') && selects(spec.podSelector ?? {}, pod));
  const rules = policies.flatMap(({ spec }) => spec?.egress ?? []),
    system = view.get(resources.namespaces, '', 'kube-system');
  if (policies.length === 0 || rules.some(({ to = [] }) => to.length === 0)) return false;
  const mayBeServer = ({ ipBlock, namespaceSelector }: PolicyPeer): boolean =>
    ipBlock?.cidr === '0.0.0.0/0' || (system !== null && selects(namespaceSelector, system));
  return rules.some(({ to = [] }) => to.some(mayBeServer)) ? null : true;
}
