// What keeps nodes from the pod network that the settings ask for, as `shoal status` lists it.

import { neededLevel } from '../../../../cluster/features.ts';
import { pathLimits } from '../../../../cluster/limits/paths.ts';
import {
  internalAddress,
  isBehindNat,
  lacksEngine,
  wireguardPort,
} from '../../../../cluster/objects/network/node-network.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import type { Node } from '../../../../cluster/objects/types.ts';
import { isPublic } from '../../../../cluster/objects/values/ipv4.ts';
import { supports } from '../../../../cluster/state/level.ts';
import { peerNodes } from '../../../../cluster/state/network/floating-ips.ts';
import { backendOf, networkSettingsName } from '../../../../cluster/state/network/network-settings.ts';
import { exposedPartners, podPathsIn } from '../../../../cluster/state/network/pod-paths.ts';
import type { PathEnd, PodPaths } from '../../../../cluster/state/network/pod-paths.ts';
import { list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Problem } from '../../../peer/status.ts';
import { isWitnessNode } from '../../../../cluster/objects/records/nodes/witness.ts';

export function networkProblems(state: State): Problem[] {
  const paths = podPathsIn(state);
  if (paths === null) return [...withoutWireguard(state), ...ofClearBackend(state)];
  return [...withWireguard(paths, [...paths.ends.values()]), ...ofPublicSubnets(state, paths)];
}

const inClearText = (names: readonly string[], fix: string): Problem => ({
  reason: 'TrafficNotEncrypted',
  subject: 'network/clear-text',
  message: `Pod traffic of ${listed(names)} crosses a public network unencrypted. ${fix}`,
});

function ofClearBackend(state: State): Problem[] {
  const nodes = peerNodes(state).filter((node) => !lacksEngine(node));
  const names = nodes.filter((node) => isPublic(internalAddress(node) ?? '')).map(({ metadata }) => metadata.name);
  if (nodes.length < 2 || names.length === 0) return [];
  const fix = `Install wireguard-tools, allow ${wireguardPort}/UDP, and set \`backend: adaptive\` in ${networkSettingsName}.`;
  return [inClearText(names, fix)];
}

function ofPublicSubnets(state: State, paths: PodPaths): Problem[] {
  // Either end of such a path has a public address on its LAN.
  const suspects = [...paths.ends.values()].filter(
    ({ address, lans }) => isPublic(address) || lans?.some((lan) => isPublic(lan.address ?? '')),
  );
  const exposed = suspects.filter((end) => end.wireguard !== null && exposedPartners(paths, end).length > 0);
  if (exposed.length === 0) return [];
  const names = exposed.map(({ name }) => name);
  if (!supports(state, 'public-tunnels'))
    return [inClearText(names, `WireGuard needs ${neededLevel('public-tunnels')}.`)];
  const failing = exposed.find(({ wireguard }) => wireguard?.problem);
  const fix = failing ? `On ${failing.name}, ${failing.wireguard?.problem}` : `Allow ${wireguardPort}/UDP between them`;
  return [inClearText(names, `It moves to WireGuard once their tunnels pass a test. ${fix}.`)];
}

const problem = (part: string, message: string): Problem => ({
  reason: 'PodNetwork',
  subject: `network/${part}`,
  message,
});

function withoutWireguard(state: State): Problem[] {
  const names = list<Node>(state, resources.nodes)
    .filter(isBehindNat)
    .map(({ metadata }) => metadata.name);
  return names.length === 0
    ? []
    : [
        problem(
          'nat',
          `The backend ${backendOf(state)} can't reach pods behind NAT, on ${listed(names)}. ` +
            `Set \`backend: adaptive\` in ${networkSettingsName}.`,
        ),
      ];
}

function withWireguard(paths: PodPaths, ends: readonly PathEnd[]): Problem[] {
  const partners = (end: PathEnd, test: (way: string) => boolean, among = ends): readonly string[] =>
    among.filter((other) => other !== end && test(paths.between(end, other).way)).map(({ name }) => name);
  // A host without the tools is fine for as long as all of its paths are direct.
  const failing = Map.groupBy(
    ends.filter(({ wireguard }) => wireguard?.problem),
    ({ wireguard }) => wireguard?.problem ?? '',
  );
  const ofHosts = [...failing].flatMap(([cause, all]) => {
    const others = ends.filter((end) => !all.includes(end)).slice(0, pathLimits.nodesPerRound);
    const names = all
      .filter((end) => partners(end, (way) => way !== 'direct', [...all.slice(0, 2), ...others]).length > 0)
      .map(({ name }) => name);
    return names.length === 0
      ? []
      : [
          problem(
            `wireguard/${names[0]}`,
            `Pod traffic that needs WireGuard is dropped on ${listed(names)}. There, ${cause}.`,
          ),
        ];
  });
  const keyed = ends.filter(({ nat, publicKey }) => nat !== null && publicKey !== null);
  const [first] = keyed,
    apart = first === undefined ? [] : partners(first, (way) => way === 'none', keyed);
  const onHosts =
    paths.backend === 'wireguard'
      ? ends.filter(({ node }) => lacksEngine(node) && !isWitnessNode(node)).map(({ name }) => name)
      : [];
  return [
    ...ofHosts,
    ...(apart.length === 0
      ? []
      : [
          problem(
            'relay',
            `No member can relay pod traffic from ${first?.name} to ${listed(apart)}, behind another NAT. ` +
              "Add a member that both reach, with WireGuard's tools installed.",
          ),
        ]),
    ...(onHosts.length < 2
      ? []
      : [
          problem(
            'encryption',
            `Pods on ${listed(onHosts)} share their hosts' networks, so WireGuard doesn't encrypt the traffic ` +
              'between them. Run them with Docker or containerd.',
          ),
        ]),
  ];
}

function listed(names: readonly string[]): string {
  const more = names.length - pathLimits.namesPerFaultMax;
  return names.slice(0, pathLimits.namesPerFaultMax).join(', ') + (more > 0 ? ` and ${more} more` : '');
}
