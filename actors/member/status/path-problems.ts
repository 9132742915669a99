// The broken paths of the pod network, as `shoal status` lists them.

import { usesWireguard } from '../../../cluster/objects/network/network-config.ts';
import { wireguardPort } from '../../../cluster/objects/network/node-network.ts';
import { describePaths, isCut, reportOf } from '../../../cluster/objects/network/path-report.ts';
import type { BrokenPath, PathFault, PathReport } from '../../../cluster/objects/network/path-report.ts';
import { backendOf } from '../../../cluster/state/network/network-settings.ts';
import type { State } from '../../../cluster/state/state.ts';
import { nodeOf } from './nodes/member-nodes.ts';
import type { Problem } from './problems.ts';
import type { PeerStatus } from './status.ts';

type Parts = NonNullable<Problem['parts']>;

/** The advice that depends on the backend. */
interface Advice {
  readonly port: string;
  readonly inClouds: string;
  readonly nat: string;
  narrow(bytes: number): string;
}

const forVxlan: Advice = {
  port: '8472/UDP',
  nat: ", and check that it isn't behind NAT",
  inClouds:
    ' If the network drops packets with pod addresses, as clouds do, set `backend: vxlan` in the ConfigMap kube-system/shoal-network.',
  narrow: (bytes) => `Set \`mtu: "${bytes}"\` in the ConfigMap kube-system/shoal-network, then restart the pods.`,
};
const forWireguard: Advice = {
  port: `${wireguardPort}/UDP`,
  nat: '',
  inClouds: ' Where a direct route fails, as in clouds, both hosts need the package wireguard-tools.',
  narrow: () =>
    'The two lower the MTU of this path within seconds. If this stays, set `mtu` in the ConfigMap kube-system/shoal-network.',
};

const allowTraffic = ({ port }: Advice): string =>
  `allow the pod range in their forward chains, and ${port} between them`;

/** `own` is the view of the peer that is asked. It is newer than its Node's condition if the peer can't write. */
export function withPathProblems(status: PeerStatus, state: State, own: PathReport | null = null): PeerStatus {
  // The conditions of dead members are out of date.
  const live = status.members
    .filter(({ liveness }) => liveness !== 'dead')
    .map(({ name }) => name)
    .sort();
  const reports = new Map(
    live.flatMap((name) => {
      const node = nodeOf(state, name),
        report = (name === status.name ? own : null) ?? (node && reportOf(node));
      return report === null ? [] : [[name, report] as const];
    }),
  );
  const advice = usesWireguard(backendOf(state)) ? forWireguard : forVxlan;
  return { ...status, probesPaths: own !== null, problems: [...pathProblems(reports, advice), ...status.problems] };
}

export function pathProblems(reports: ReadonlyMap<string, PathReport>, advice: Advice = forVxlan): Problem[] {
  const isolated = new Set([...reports].filter(([, report]) => report.isolated).map(([name]) => name));
  const pairs = new Map<string, Parts>();
  for (const [name, { paths }] of reports) {
    for (const path of paths) {
      if (!reports.has(path.node) || (isCut(path.fault) && (isolated.has(name) || isolated.has(path.node)))) continue;
      const key = [name, path.node].sort().join('/');
      // The end that doesn't forward knows more about the cause.
      if (!pairs.has(key) || path.fault === 'NotForwarded') pairs.set(key, ofPair(name, path, advice));
    }
  }
  const problem = (subject: string, parts: Parts): Problem => ({
    reason: 'BrokenPath',
    subject,
    message: `${parts.cause}. ${parts.fix}`,
    parts,
  });
  const ofNodes =
    isolated.size > 1 && isolated.size * 2 >= reports.size
      ? [
          problem('cluster', {
            cause: "Pod traffic doesn't pass between most nodes",
            fix: `Check their firewalls: ${allowTraffic(advice)}.${advice.inClouds}`,
          }),
        ]
      : [...isolated].map((name) => problem(`node/${name}`, ofIsolated(name, reports.get(name)?.paths ?? [], advice)));
  return [...ofNodes, ...[...pairs].map(([key, parts]) => problem(`path/${key}`, parts))];
}

function ofIsolated(name: string, paths: readonly BrokenPath[], advice: Advice): Parts {
  const fix = paths.some(({ fault }) => fault === 'NotForwarded')
    ? "Its host drops forwarded packets. Allow the pod range in its firewall's forward chain; `shoal doctor` there says how."
    : `Run \`shoal doctor\` there, allow the pod range and ${advice.port} in its firewall${advice.nat}.`;
  return { cause: `No other node reaches the pods of ${name}`, fix };
}

function ofPair(name: string, path: BrokenPath, advice: Advice): Parts {
  const cut = `Check the network between the two, and run \`shoal doctor\` on both: ${allowTraffic(advice)}.${advice.inClouds}`;
  const fixes: Record<PathFault, string> = {
    Unreachable: cut,
    Unanswered: cut,
    NotForwarded:
      `Allow the pod range in the forward chain of the firewall on ${name}, then on ${path.node}; ` +
      '`shoal doctor` there says how.',
    LargePacketsLost: advice.narrow(path.bytes),
    ProbesDropped:
      'A firewall drops only the probes. Allow 61000-61999/UDP within the pod range, or 8473/UDP between ' +
      'nodes that run pods as processes.',
  };
  return { cause: `${name} ${describePaths(path.fault, [path])}`, fix: fixes[path.fault] };
}
