// Runs the checks that `shoal doctor` and `shoal install` share.

import { once } from 'node:events';
import { connect } from 'node:net';
import { limits } from '../../../cluster/limits.ts';
import { checkDirectory } from './directory.ts';
import { checkDisk } from './disk.ts';
import { checkEngine, engineForGpus } from './engine.ts';
import { findingsOf } from './finding.ts';
import type { Finding } from './finding.ts';
import { checkFirewall } from './firewall.ts';
import { checkGpu } from './gpu.ts';
import { localHost } from './host.ts';
import { backendFor, checkPathMtu, checkSockets, checkWireguard, podRangeOf } from './pod-network.ts';
import { checkReplicatedVolumes, storePorts } from './replicated-volumes.ts';
import {
  checkCgroups,
  checkClock,
  checkModules,
  checkNeighbourTable,
  checkRouteManager,
  checkTools,
} from './system.ts';
import { neededPorts } from '../firewall/needs.ts';
import { isLocked } from '../../replication/disk/lock.ts';
import { hostOf } from '../../replication/libp2p/addresses.ts';
import { isLinuxRoot } from '../../host/command.ts';
import { readSettings } from '../../peer/settings.ts';
import type { Settings } from '../../peer/settings.ts';
import { mustBeFree } from '../../host/free-port.ts';
import { runningPeer } from '../../host/pid.ts';

export async function examine(dir: string, settings: Settings, member: string | undefined): Promise<Finding[]> {
  const ports = (protocol: string): number[] =>
    neededPorts(settings, false)
      .filter((port) => port.protocol === protocol)
      .map(({ first }) => first);
  const podRange = await podRangeOf(dir, settings, member !== undefined);
  // On a slow host, starting the other checks' programs would use up this one's time.
  const reached = member === undefined ? [] : await checkMember(member);
  const network = isLinuxRoot()
    ? [
        checkTools(localHost),
        checkModules(localHost),
        checkSockets(),
        checkWireguard(localHost, await backendFor(dir, settings)),
        settings.runtime === 'none' ? [] : checkReplicatedVolumes(dir, localHost),
        checkFirewall(localHost, { tcpPorts: [...ports('tcp'), ...storePorts(dir)], udpPorts: ports('udp'), podRange }),
        checkRouteManager(localHost),
        checkNeighbourTable(localHost),
        member === undefined || runningPeer(dir) !== null
          ? []
          : checkPathMtu(localHost, hostOf(member), settings.hostIP),
      ]
    : [findingsOf('root').warn('the pod network needs root on Linux, so it was not checked', 'run shoal with sudo')];
  const findings = await Promise.all([
    checkEngine(dir, settings),
    settings.runtime === 'none' ? [] : checkCgroups(localHost),
    ['none', 'process'].includes(settings.runtime) ? [] : checkGpu(() => engineForGpus(dir, settings)),
    ...network,
    checkPorts(dir, settings),
    reached,
    checkClock(localHost),
  ]);
  // The disk check blocks the event loop, so on a slow disk it would make the others time out.
  return [...findings.flat(), checkDirectory(dir, settings), checkDisk(dir)];
}

export async function checkPorts(dir: string, { listen, apiHosts, apiPort, role }: Settings): Promise<Finding[]> {
  if (role === 'worker') return [];
  const { ok, fail } = findingsOf('ports');
  async function check(address: string, what: string, flag: string): Promise<Finding> {
    const own = ok(`${address} is used by this peer`);
    if (await isOwnPort(dir, portOf(address))) return own;
    try {
      await mustBeFree(address, what, flag);
      return ok(`${address} is free`);
    } catch (error) {
      // An upgrade of the package restarts the peer, so it may have started meanwhile.
      if (await isOwnPort(dir, portOf(address))) return own;
      return fail((error as Error).message, `see what uses the port: ss -ltnp sport = ${portOf(address)}`);
    }
  }

  const findings = [await check(listen, 'other peers', '--listen')];
  for (const host of apiHosts) findings.push(await check(`${host}:${apiPort}`, 'the API', '--api-port or --api-host'));
  return findings;
}

/** A starting peer listens before it writes its pid, but after it takes the lock, which only its own user can read. */
async function isOwnPort(dir: string, port: number): Promise<boolean> {
  const isRunning = runningPeer(dir) !== null || (await isLocked(dir).catch(() => false));
  const settings = isRunning ? readSettings(dir) : null;
  return settings !== null && [portOf(settings.listen), settings.apiPort].includes(port);
}

async function checkMember(address: string): Promise<Finding> {
  const { ok, fail } = findingsOf('member');
  const socket = connect(portOf(address), hostOf(address)),
    signal = AbortSignal.timeout(limits.dialTimeoutMs);
  try {
    await once(socket, 'connect', { signal });
    return ok(`${address} accepts connections`);
  } catch (error) {
    return fail(
      `${address} is unreachable (${signal.aborted ? 'timeout' : (error as NodeJS.ErrnoException).code})`,
      'check that its peer is running, and run `shoal doctor` there to check its firewall',
    );
  } finally {
    socket.destroy();
  }
}

const portOf = (address: string): number => Number(address.split(':').at(-1));
