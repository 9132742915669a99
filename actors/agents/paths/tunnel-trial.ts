// Moves an upgraded node's paths over a public subnet to WireGuard, once trial probes have passed through each tunnel.

import { pathLimits } from '../../../cluster/limits/paths.ts';
import { wireguardLimits } from '../../../cluster/limits/wireguard.ts';
import { podSubnet, trialAddress } from '../../../cluster/objects/network/node-network.ts';
import { wireguardOf } from '../../../cluster/objects/network/node-wireguard.ts';
import type { NodeWireguard } from '../../../cluster/objects/network/node-wireguard.ts';
import type { Node } from '../../../cluster/objects/types.ts';
import type { PathsPort } from '../../../cluster/ports/paths.ts';
import { supports } from '../../../cluster/state/level.ts';
import { exposedPartners, podPathsIn } from '../../../cluster/state/network/pod-paths.ts';
import type { PathEnd } from '../../../cluster/state/network/pod-paths.ts';
import type { HostServices, PeerServices } from '../../core/services.ts';
import { batchOf } from './targets.ts';

export interface TunnelTrial {
  roundEnded(): void;
  /** What this node's own Node should say. */
  stageOf(node: Node): NodeWireguard['publicPaths'];
}

export function createTunnelTrial(services: PeerServices, host: HostServices, port: PathsPort): TunnelTrial {
  /** By node, the trials that have passed in a row. */
  let passes = new Map<string, number>();
  let round = 0;
  let isTrying = false;

  function partners(): readonly PathEnd[] {
    const paths = podPathsIn(services.state());
    const self = paths?.ends.get(services.self.name);
    return paths && self ? exposedPartners(paths, self) : [];
  }

  /** Otherwise a trial probe would take another way, and prove nothing. */
  function isTunnelOnTrial(other: PathEnd): boolean {
    const paths = podPathsIn(services.state());
    const self = paths?.ends.get(services.self.name);
    return self !== undefined && paths?.between(self, other).trial === 'wireguard';
  }

  return {
    roundEnded() {
      round += 1;
      if (isTrying || round % wireguardLimits.trialRounds !== 0) return;
      const all = supports(services.state(), 'public-tunnels') ? partners().filter(isTunnelOnTrial) : [];
      passes = new Map(all.map(({ name }) => [name, passes.get(name) ?? 0]));
      const targets = batchOf(all, round / wireguardLimits.trialRounds).flatMap(({ name, node }) => {
        const ip = trialAddress(podSubnet(node));
        return ip === null ? [] : { node: name, ip, onHost: true };
      });
      if (targets.length === 0 || port.probeTrials === undefined) return;
      isTrying = true;
      const call = host.expect('paths', pathLimits.callTimeoutMs, (reply) => {
        isTrying = false;
        for (const [at, { node }] of targets.entries()) {
          const hasPassed = reply?.type === 'probed' && (reply.results[at]?.passed ?? 'none') !== 'none';
          passes.set(node, hasPassed ? (passes.get(node) ?? 0) + 1 : 0);
        }
      });
      port.probeTrials(call, targets);
    },
    stageOf(node) {
      const published = wireguardOf(node);
      if (published?.publicPaths === 'encrypted') return 'encrypted';
      if (!supports(services.state(), 'public-tunnels')) return undefined;
      // A new node has no traffic to keep going.
      if (published === null) return 'encrypted';
      const isProven = ({ name }: PathEnd): boolean => (passes.get(name) ?? 0) >= wireguardLimits.trialPasses;
      return partners().every(isProven) ? 'encrypted' : 'trial';
    },
  };
}
