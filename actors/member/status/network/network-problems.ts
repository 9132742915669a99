// What keeps nodes from the pod network that the settings ask for, as `shoal status` lists it.

import { pathLimits } from '../../../../cluster/limits/paths.ts';
import { isBehindNat, lacksEngine } from '../../../../cluster/objects/network/node-network.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import type { Node } from '../../../../cluster/objects/types.ts';
import { backendOf, networkSettingsName } from '../../../../cluster/state/network/network-settings.ts';
import { podPathsIn } from '../../../../cluster/state/network/pod-paths.ts';
import type { PathEnd, PodPaths } from '../../../../cluster/state/network/pod-paths.ts';
import { list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Problem } from '../../../peer/status.ts';
import { isWitnessNode } from '../../../../cluster/objects/records/nodes/witness.ts';

export function networkProblems(state: State): Problem[] {
  const paths = podPathsIn(state);
  return paths === null ? withoutWireguard(state) : withWireguard(paths, [...paths.ends.values()]);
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
