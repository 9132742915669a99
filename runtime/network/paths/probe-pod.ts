// The site of a node with a pod bridge: a network namespace that is attached like a pod's, so that probes pass the same
// links, routes and forward chains as pods' traffic.
//
// No process lives in it. A child opens the sockets there and hands them over, and they keep the namespace alive. The
// kernel removes it, with its link, when the peer ends.

import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { Socket } from 'node:dgram';
import { closeSync, openSync } from 'node:fs';
import { Server } from 'node:net';
import { pathLimits } from '../../../cluster/limits/paths.ts';
import { pathProbePort } from '../../../cluster/objects/network/node-network.ts';
import { run, runTool } from '../../host/command.ts';
import { hasDevice } from '../../host/interfaces.ts';
import { toolEnvironment } from '../../host/launcher.ts';
import { connect, isConnected, vethName } from '../podnetwork/bridge.ts';
import type { Bridge } from '../podnetwork/bridge.ts';
import { serve } from './site.ts';
import type { ProbeSite } from './site.ts';

/**
 * Each round uses another of these UDP ports, and so is a new flow. A firewall that has just begun to drop pods'
 * connections would still pass an established one.
 */
export const probePorts = { first: 61_000, count: 1_000 } as const;

const redirect = `table ip probes { chain prerouting { type nat hook prerouting priority -100;
  udp dport ${probePorts.first}-${probePorts.first + probePorts.count - 1} redirect to :${pathProbePort}; }; }`;

const openSockets = `
const udp = dgram.createSocket('udp4').bind(${pathProbePort}, () => process.send('udp', udp));
const tcp = net.createServer().listen(${pathProbePort}, '0.0.0.0', () => process.send('tcp', tcp));
process.on('disconnect', () => process.exit());`;

/** Prints, for each group in its argument, whether any address accepted a connection. */
const tryGroups = `
const accepts = ({ ip, port }) => events.once(net.connect(port, ip), 'connect',
  { signal: AbortSignal.timeout(${pathLimits.connectTimeoutMs}) });
Promise.all(JSON.parse(process.argv[1]).map((group) => Promise.any(group.map(accepts)).then(() => true, () => false)))
  .then((results) => process.stdout.write(JSON.stringify(results), () => process.exit()));`.replaceAll('\n', ' ');

export async function openProbePod(bridge: Bridge, ip: string): Promise<ProbeSite> {
  if (hasDevice(vethName(ip))) throw new Error(`${ip} is in use; if a pod has that address, delete the pod`);
  const child = spawn('unshare', ['--net', process.execPath, '--input-type=commonjs', '-e', openSockets], {
    env: toolEnvironment(),
    cwd: '/',
    stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
    timeout: pathLimits.callTimeoutMs,
  });
  const undo: (() => void)[] = [];
  const close = (): void => undo.splice(0).forEach((step) => step());
  try {
    const { socket, server, pid } = await receiveSockets(child);
    undo.push(serve(socket, server));
    const namespace = openSync(`/proc/${pid}/ns/net`, 'r'),
      sandbox = { id: 'path-probes', pid, ip };
    undo.push(() => closeSync(namespace));
    const enter = `--net=/proc/${process.pid}/fd/${namespace}`;
    await run('nsenter', [enter, 'nft', '-f', '-'], [redirect]);
    await connect(bridge, sandbox);
    return {
      socket,
      mtu: bridge.mtu,
      close,
      isIntact: () => isConnected(sandbox),
      async connect(groups) {
        const command = [enter, process.execPath, '--input-type=commonjs', '-e', tryGroups, JSON.stringify(groups)];
        const { ok, output, error } = await runTool('nsenter', command, pathLimits.callTimeoutMs);
        if (!ok) throw new Error(error);
        return JSON.parse(output) as boolean[];
      },
    };
  } catch (error) {
    close();
    throw error;
  } finally {
    child.kill();
  }
}

function receiveSockets(child: ChildProcess): Promise<{ socket: Socket; server: Server; pid: number }> {
  let socket: Socket | undefined, server: Server | undefined;
  return new Promise((resolve, reject) => {
    child
      .on('error', reject)
      .on('exit', () => {
        if (socket === undefined || server === undefined) (socket ?? server)?.close();
        reject(new Error('`unshare --net` failed to create a network namespace'));
      })
      .on('message', (_name, handle) => {
        if (handle instanceof Socket) socket = handle;
        if (handle instanceof Server) server = handle;
        if (socket !== undefined && server !== undefined && child.pid !== undefined)
          resolve({ socket, server, pid: child.pid });
      });
  });
}
