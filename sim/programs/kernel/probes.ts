// The kubelet's probes and hooks against a running program.

import { resolve } from 'node:path';
import type { HttpAction, ProbeRequest, ProbeResult } from '../../../cluster/ports/probes.ts';
import { CallFailure } from '../protocol/messages.ts';
import type { ContainerFiles } from './files.ts';
import type { Network } from './network.ts';
import { Socket } from './socket.ts';
import type { Endpoint } from './socket.ts';
import type { KernelWorld } from './surroundings.ts';

export interface Probed {
  readonly end: Endpoint;
  readonly files: ContainerFiles;
  readonly cwd: string;
  /** Adds a sentence about the program to the report. */
  note(text: string): void;
}

type Done = (result: ProbeResult) => void;

const success: ProbeResult = { outcome: 'success', message: '' };
const failure = (message: string): ProbeResult => ({ outcome: 'failure', message });
const probePort = 50_000;

/** Returns false if the probe is left to the runtime's stand-in, which passes it unless the pod is paused. */
export function probe(
  kernel: KernelWorld,
  network: Network,
  target: Probed,
  request: ProbeRequest,
  done: Done,
): boolean {
  const { action, timeoutMs } = request;
  const { end } = target;
  const needsProcess = action.type === 'exec' || action.type === 'grpc';
  if (needsProcess && kernel.world.pods.isPaused(end.pod ?? '')) return false;
  if (action.type === 'exec') {
    const result = runCommand(target, action.command);
    if (result !== null) kernel.after(1, () => done(result));
    return result !== null;
  }
  if (action.type === 'listens' && action.isInUse) {
    kernel.after(1, () => done(network.hasClients(end.ip) ? success : failure('it has no client')));
    return true;
  }
  if (action.type === 'listens') {
    kernel.after(1, () => done(network.listens(end.ip) ? success : failure('it listens on no port')));
    return true;
  }
  if (action.type === 'grpc') target.note('has a gRPC probe, which only checks that its port is open');

  let isDecided = false;
  let response = '';
  function decide(result: ProbeResult): void {
    if (!isDecided) done(result);
    isDecided = true;
  }
  function finish(result: ProbeResult): void {
    kernel.world.heap.cancel(timer);
    socket.close();
    decide(result);
  }
  const kubelet = { ...end, pod: undefined, ip: end.machine.hostIP, isKubelet: true, isUp: () => true };
  const socket = new Socket(kernel, kubelet, {
    data(bytes) {
      if (isDecided || action.type !== 'http') return;
      response += Buffer.from(bytes).toString('latin1');
      if (response.includes('\r\n')) decide(judge(response, action));
    },
    ended: (code) => finish(failure(code === 'EOF' ? 'the connection was closed' : 'connection reset by peer')),
  });
  const timer = kernel.after(timeoutMs, () => finish(failure(`timed out after ${timeoutMs / 1000}s`)));
  const ip = action.host === '' || action.host === request.podIP ? end.ip : action.host;
  network.connect(socket, { ip, port: action.port }, probePort, (error) => {
    if (error !== null) return finish(failure('connection refused'));
    if (action.type === 'http') socket.send(requestOf(action, ip));
    else finish(success);
  });
  return true;
}

function requestOf({ path, port, headers }: HttpAction, ip: string): Buffer {
  const usual = { host: `${ip}:${port}`, 'user-agent': 'kube-probe/1.36', accept: '*/*', connection: 'close' };
  const all = { ...usual, ...Object.fromEntries(headers.map(({ name, value }) => [name.toLowerCase(), value])) };
  const fields = Object.entries(all).map(([name, value]) => `${name}: ${value}\r\n`);
  return Buffer.from(`GET /${path.replace(/^\//, '')} HTTP/1.1\r\n${fields.join('')}\r\n`);
}

function judge(response: string, { anyStatus }: HttpAction): ProbeResult {
  const status = Number(/^HTTP\/1\.[01] (\d{3})/.exec(response)?.[1]);
  if (Number.isNaN(status)) return failure('malformed HTTP response');
  return anyStatus || (status >= 200 && status < 400)
    ? success
    : failure(`HTTP probe failed with statuscode: ${status}`);
}

/** Only the commands that look for a file are understood. */
function runCommand({ files, cwd, note }: Probed, command: readonly string[]): ProbeResult | null {
  const line = command.join(' ').replace(/^\S*\b(ba)?sh -c /, '');
  const path = /^(?:\S*\/)?(?:cat|ls|stat|test -[ef]|\[ -[ef]) ([\w./-]+)(?: \])?$/.exec(line)?.[1];
  if (path === undefined) {
    if (!/^(\S*\/)?(sleep|exit|true)\b/.test(line)) note(`has a probe or hook that passes without running: ${line}`);
    return null;
  }
  try {
    files.calls.stat(resolve(cwd, path), true);
    return success;
  } catch (error) {
    if (error instanceof CallFailure) return failure(`${path}: No such file or directory`);
    throw error;
  }
}
