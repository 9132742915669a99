// The probes port. Commands run through the container runtime's exec, so every runtime gets probes and hooks.
// Network probes connect from the host or, where the host can't reach pod addresses, through the runtime.

import { once } from 'node:events';
import { connect } from 'node:net';
import type { Duplex } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf } from '../../cluster/error-message.ts';
import { probeLimits } from '../../cluster/limits/probes.ts';
import type { HostEvent } from '../../cluster/ports/host.ts';
import type { ProbeAction, ProbeRequest, ProbeResult, ProbesPort } from '../../cluster/ports/probes.ts';
import type { FlowStream, FlowStreams } from './probes/flow-streams.ts';
import { checkGrpc } from './probes/grpc.ts';
import { checkHttp, urlOf } from './probes/http.ts';
import { failure, success } from './probes/result.ts';

export interface ProbesOptions {
  readonly flows: Pick<FlowStreams, 'open'>;
  /** Whether a connection from the host to this pod address reaches the pod. */
  readonly reaches: (podIP: string) => boolean;
  /** Whether the pod with this address listens on any port. Null if the node can't tell. */
  readonly listens?: (podIP: string) => Promise<boolean | null>;
  readonly deliver: (event: HostEvent<'probes'>) => void;
}

export function createProbes(options: ProbesOptions): ProbesPort & { close(): void } {
  const running = new Set<AbortController>();
  return {
    run(op, request) {
      const controller = new AbortController();
      running.add(controller);
      void attempt(options, request, controller.signal).then((event) => {
        controller.abort();
        if (running.delete(controller)) options.deliver({ type: 'host', port: 'probes', op, event });
      });
    },
    close() {
      for (const controller of running) controller.abort();
      running.clear();
    },
  };
}

/** Aborting `signal` releases the timer and every connection and command that the attempt opened. */
async function attempt(options: ProbesOptions, request: ProbeRequest, signal: AbortSignal): Promise<ProbeResult> {
  const { action, podIP, timeoutMs } = request;
  if (action.type === 'listens') return checkListening(options, request, signal);
  const relayed = action.type !== 'exec' && action.host === podIP && !options.reaches(podIP);
  // The relay reports a refusal but not a connection, so one that stays open has connected.
  let late =
    relayed && action.type === 'tcp' ? success : failure(`${describe(action)}: timed out after ${timeoutMs / 1000}s`);
  const timeout = new Promise<ProbeResult>((resolve) => {
    // After a stall of this process, an answer that has already arrived is read first.
    const timer = setTimeout(
      () => setImmediate(() => resolve(late)),
      timeoutMs + (relayed ? probeLimits.relaySlackMs : 0),
    );
    signal.addEventListener('abort', () => clearTimeout(timer));
  });
  try {
    return await Promise.race([
      check(options, { ...request, action }, relayed, signal, (result) => {
        late = result;
      }),
      timeout,
    ]);
  } catch (error) {
    return failure(`${describe(action)}: ${messageOf(error)}`);
  }
}

async function check(
  { flows }: ProbesOptions,
  { action, container, sandbox }: Omit<ProbeRequest, 'action'> & { action: Exclude<ProbeAction, { type: 'listens' }> },
  relayed: boolean,
  signal: AbortSignal,
  onTimeout: (result: ProbeResult) => void,
): Promise<ProbeResult> {
  const opened: Duplex[] = [];
  signal.addEventListener('abort', () => opened.forEach((stream) => stream.destroy()));
  const track = <Stream extends Duplex>(stream: Stream): Stream => {
    opened.push(stream);
    // Errors matter only until there is a result, and each check listens for them until then.
    return stream.on('error', () => {});
  };
  if (action.type === 'exec') {
    const { command } = action;
    const target = { kind: 'exec', container, command, stdin: false, stdout: true, stderr: true, tty: false } as const;
    return checkCommand(track(flows.open(target)));
  }
  const dial = (port: number): Duplex =>
    track(relayed ? flows.open({ kind: 'dial', sandbox, port }) : connect({ host: action.host, port }));
  if (action.type === 'http') return checkHttp(action, dial, onTimeout);
  if (action.type === 'grpc') return checkGrpc(action, dial(action.port));
  await (relayed ? once(dial(action.port).end().resume(), 'end') : once(dial(action.port), 'connect'));
  return success;
}

async function checkListening(
  { listens }: ProbesOptions,
  { podIP, timeoutMs }: ProbeRequest,
  signal: AbortSignal,
): Promise<ProbeResult> {
  const answer = await Promise.race([listens?.(podIP) ?? null, sleep(timeoutMs, null, { signal })]).catch(() => null);
  if (answer === null) return { outcome: 'unknown', message: "can't list the pod's sockets" };
  return answer ? success : failure('the pod listens on no port');
}

async function checkCommand(stream: FlowStream): Promise<ProbeResult> {
  let output = '';
  stream.setEncoding('utf8').on('data', (text: string) => {
    output += text.slice(0, probeLimits.outputBytesMax - output.length);
  });
  try {
    await once(stream, 'end');
  } catch (error) {
    return { outcome: 'unknown', message: messageOf(error) };
  }
  return stream.exitCode === 0 ? success : failure(output.trimEnd() || `command exited with ${stream.exitCode}`);
}

function describe(action: ProbeAction): string {
  if (action.type === 'exec') return `command "${action.command.join(' ')}"`;
  if (action.type === 'http') return `Get "${urlOf(action)}"`;
  return `dial tcp ${action.host}:${action.port}`;
}
