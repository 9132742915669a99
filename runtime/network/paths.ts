// The adapter for the paths port. It opens its sockets when it is first used, and again whenever their place changes.

import { randomInt } from 'node:crypto';
import { backoffMs } from '../../actors/core/backoff.ts';
import { messageOf } from '../../cluster/error-message.ts';
import { pathLimits } from '../../cluster/limits/paths.ts';
import { isLoopback } from '../../cluster/objects/values/ipv4.ts';
import { pathProbePort, probeAddress } from '../../cluster/objects/network/node-network.ts';
import type { HostEvent } from '../../cluster/ports/host.ts';
import type { ConnectGroup, PathsPort, PathsReply, PathTarget } from '../../cluster/ports/paths.ts';
import { openProbePod, probePorts } from './paths/probe-pod.ts';
import { createProber } from './paths/prober.ts';
import type { Prober } from './paths/prober.ts';
import { connectFromHost, openHostSite } from './paths/site.ts';
import type { ProbeSite } from './paths/site.ts';
import { createTrials } from './paths/trials.ts';
import type { TrialSite } from './paths/trials.ts';
import type { Bridge } from './podnetwork/bridge.ts';

export interface PathsOptions {
  readonly name: string;
  readonly hostIP: string;
  /** The node's pods share the host's network. */
  readonly onHost: boolean;
  /** Null until the pod bridge is up, and on a node that has none. */
  bridge(): Bridge | null;
  /** Null while no path is on trial. */
  trialSite?(): TrialSite | null;
  deliver(event: HostEvent<'paths'>): void;
  warn(line: string): void;
}

export interface Paths extends PathsPort {
  close(): void;
}

/**
 * Creates the prober of this node's paths to the others. Null for a peer on a loopback address, whose whole cluster is
 * on this host.
 */
export function createPaths(options: PathsOptions): Paths | null {
  const { name, hostIP, onHost, deliver, warn } = options;
  if (isLoopback(hostIP)) return null;
  let open: { readonly site: ProbeSite; readonly prober: Prober; readonly place: string } | null = null;
  let round = randomInt(probePorts.count),
    nextCheckMs = -Infinity,
    failures = 0;
  let isClosed = false,
    isSilent = false;
  const trials = createTrials(name, warn);

  function closeSite(): void {
    open?.site.close();
    open = null;
  }

  async function ensureSite(): Promise<void> {
    const bridge = options.bridge(),
      ip = probeAddress(bridge?.subnet ?? null),
      place = JSON.stringify(bridge);
    if (open !== null && open.place !== place) return closeSite();
    const opener = onHost ? () => openHostSite(hostIP) : bridge && ip && (() => openProbePod(bridge, ip));
    if (!opener || (open !== null && !isSilent) || performance.now() < nextCheckMs) return;
    nextCheckMs = performance.now() + pathLimits.reopenMs;
    if (open !== null) return (await open.site.isIntact()) ? undefined : closeSite();
    try {
      const site = await opener();
      open = { site, place, prober: createProber(site.socket, name, site.mtu) };
      failures = 0;
      if (isClosed) closeSite();
    } catch (error) {
      // An attempt starts several programs, so on an overloaded host it must not follow the last at once.
      nextCheckMs = performance.now() + backoffMs(++failures, pathLimits.reopenMs, pathLimits.reopenMsMax);
      // The first attempt can meet the link of the previous run, which the kernel is still removing.
      if (failures === 2) warn(`can't probe the pod network: ${messageOf(error)}`);
    }
  }

  async function probe(targets: readonly PathTarget[]): Promise<PathsReply> {
    trials.listenAt(isClosed ? null : (options.trialSite?.() ?? null));
    await ensureSite();
    if (open === null) return { type: 'closed' };
    const { prober } = open,
      port = probePorts.first + (++round % probePorts.count);
    const results = await Promise.all(
      targets.map((target) => prober.probe(target.node, { ip: target.ip, port: target.onHost ? pathProbePort : port })),
    );
    isSilent = results.length > 0 && results.every(({ passed }) => passed === 'none');
    return { type: 'probed', results, heard: prober.takeHeard() };
  }

  async function connect(groups: readonly ConnectGroup[]): Promise<PathsReply> {
    if (open === null) return { type: 'closed' };
    const addresses = groups.map(({ target, pods }) => [{ ip: target.ip, port: pathProbePort }, ...pods]);
    const [fromPod, fromHost] = await Promise.all([
      open.site.connect(addresses),
      onHost ? [] : connectFromHost(addresses),
    ]);
    return {
      type: 'connected',
      results: groups.map((_, at) => (fromPod[at] ? 'pod' : fromHost[at] ? 'host' : 'none')),
    };
  }

  function reply(op: string, work: Promise<PathsReply>): void {
    void work
      .catch((): PathsReply => ({ type: 'closed' }))
      .then((event) => deliver({ type: 'host', port: 'paths', op, event }));
  }

  return {
    probe: (op, targets) => reply(op, probe(targets)),
    probeTrials: (op, targets) => reply(op, trials.probe(targets)),
    connect: (op, groups) => reply(op, connect(groups)),
    close() {
      isClosed = true;
      trials.listenAt(null);
      closeSite();
    },
  };
}
