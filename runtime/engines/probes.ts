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
import { checkCommand } from './probes/command.ts';
import type { FlowStreams } from './probes/flow-streams.ts';
import { checkGrpc } from './probes/grpc.ts';
import { checkHttp, urlOf } from './probes/http.ts';
import { errored, failure, success } from './probes/result.ts';
import { startProbeTimer } from './probes/timer.ts';

export interface ProbesOptions {
  readonly flows: Pick<FlowStreams, 'open'>;
  /** Whether a connection from the host to this pod address reaches the pod. */
  readonly reaches: (podIP: string) => boolean;
  /** Whether the pod with this address listens on any port, or has a client there. Null if the node can't tell. */
  readonly listens?: (podIP: string, isInUse?: boolean) => Promise<boolean | null>;
  readonly deliver: (event: HostEvent<'probes'>) => void;
}

interface NetworkRequest extends ProbeRequest {
  readonly action: Exclude<ProbeAction, { type: 'exec' | 'listens' }>;
  readonly timedOut: ProbeResult;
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

/** Aborting `signal` releases the timers and every connection and command that the attempt opened. */
async function attempt(options: ProbesOptions, request: ProbeRequest, signal: AbortSignal): Promise<ProbeResult> {
  const { action, timeoutMs } = request;
  if (action.type === 'listens') return checkListening(options, request, action.isInUse === true, signal);
  const timedOut = failure(`${describe(action)}: timed out after ${timeoutMs / 1000}s`);
  const result =
    action.type === 'exec'
      ? checkCommand(options.flows, { ...request, command: action.command, timedOut }, signal)
      : checkNetwork(options, { ...request, action, timedOut }, signal);
  const abandoned = errored(`${describe(action)}: the node or its container runtime is too slow to tell`);
  try {
    return await Promise.race([result, sleep(timeoutMs + probeLimits.nodeSlackMs, abandoned, { signal })]);
  } catch (error) {
    return errored(`${describe(action)}: ${messageOf(error)}`);
  }
}

function checkNetwork(
  { flows, reaches }: ProbesOptions,
  { action, sandbox, podIP, timeoutMs, timedOut }: NetworkRequest,
  signal: AbortSignal,
): Promise<ProbeResult> {
  const { promise, resolve } = Promise.withResolvers<ProbeResult>();
  const relayed = action.host === podIP && !reaches(podIP);
  // The relay reports a refusal but not a connection, so one that stays open has connected.
  let late = relayed && action.type === 'tcp' ? success : timedOut;
  let hasStarted = false;
  const opened: Duplex[] = [];
  signal.addEventListener('abort', () => opened.forEach((stream) => stream.destroy()));

  function start(): void {
    if (!hasStarted) startProbeTimer(timeoutMs + (relayed ? probeLimits.relaySlackMs : 0), signal, () => resolve(late));
    hasStarted = true;
  }
  function dial(port: number): Duplex {
    const stream = relayed ? flows.open({ kind: 'dial', sandbox, port }, start) : connect({ host: action.host, port });
    opened.push(stream);
    // A relay that the runtime can't start says nothing about the container. Each check listens for later errors.
    return stream.on('error', (error: Error) => {
      if (!hasStarted) resolve(errored(`${describe(action)}: ${error.message}`));
    });
  }
  async function check(): Promise<ProbeResult> {
    if (action.type === 'http') return checkHttp(action, dial, (result) => (late = result));
    if (action.type === 'grpc') return checkGrpc(action, dial(action.port));
    await (relayed ? once(dial(action.port).end().resume(), 'end') : once(dial(action.port), 'connect'));
    return success;
  }

  if (!relayed) start();
  check().then(resolve, (error: unknown) => resolve(failure(`${describe(action)}: ${messageOf(error)}`)));
  return promise;
}

async function checkListening(
  { listens }: ProbesOptions,
  { podIP, timeoutMs }: ProbeRequest,
  isInUse: boolean,
  signal: AbortSignal,
): Promise<ProbeResult> {
  const listing = listens?.(podIP, isInUse) ?? null;
  const answer = await Promise.race([listing, sleep(timeoutMs, null, { signal })]).catch(() => null);
  if (answer === null) return { outcome: 'unknown', message: "can't list the pod's sockets" };
  return answer ? success : failure(isInUse ? 'the pod has no client' : 'the pod listens on no port');
}

function describe(action: ProbeAction): string {
  if (action.type === 'exec') return `command "${action.command.join(' ')}"`;
  if (action.type === 'http') return `Get "${urlOf(action)}"`;
  return `dial tcp ${action.host}:${action.port}`;
}
