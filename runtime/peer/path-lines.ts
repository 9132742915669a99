// Log lines about the paths to other nodes' pods.

import type { PathFault } from '../../cluster/objects/network/path-report.ts';

type Fields = Readonly<Record<string, unknown>>;

const causes: Readonly<Record<PathFault, string>> = {
  Unreachable: 'its peer is alive, but neither probes nor connections to its pods get an answer',
  NotForwarded: 'connections from this host succeed, but not from its pods, so a forward chain drops them',
  Unanswered: 'its peer is alive, but neither UDP nor TCP probes get an answer',
  LargePacketsLost: "the path's MTU is too small for the pods' packets",
  ProbesDropped: 'a firewall drops only the probes, so the path stays in use',
};

export const pathLines = {
  'paths/broken': ({ what, fault }: Fields) =>
    ['warn', `this node ${what}: ${causes[fault as PathFault]}. \`shoal status\` gives the fix`] as const,
  'paths/restored': ({ node }: Fields) => ['info', `probes to the pods of ${node} pass again`] as const,
  'paths/detour': ({ node, via, mtu }: Fields) =>
    [
      'info',
      via === null
        ? `lowering the MTU of the path to ${node} to ${mtu} bytes`
        : `pod traffic to ${node} now goes through ${via === 'relay' ? 'a third node' : 'WireGuard'}, because its probes failed`,
    ] as const,
  'paths/detour-ended': ({ node, trial }: Fields) =>
    [
      'info',
      `${
        trial === 'mtu' ? 'large packets pass' : trial === 'direct' ? 'the direct route works' : 'the tunnel works'
      } again to ${node === '*' ? 'the other nodes' : node}`,
    ] as const,
  'paths/isolated': () => ['warn', "no other node reaches this node's pods, so it gets no new ones"] as const,
  'paths/reached': () => ['info', 'this node takes new pods again'] as const,
};
