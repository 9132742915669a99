// Runs the handler of a probe or lifecycle hook once, as an actor that a state invokes.

import { fromCallback } from 'xstate';
import type { EventObject } from 'xstate';
import { probeLimits } from '../../../cluster/limits/probes.ts';
import type { Handler } from '../../../cluster/objects/lifecycle-types.ts';
import { readyPortsOf } from '../../../cluster/objects/records/projects/compose-annotations.ts';
import { hasWatchedDrain } from '../../../cluster/objects/records/projects/drains.ts';
import {
  refersToHidden,
  withHiddenValues,
  withoutHiddenValues,
} from '../../../cluster/objects/records/projects/hidden-values.ts';
import type { HiddenVariables } from '../../../cluster/objects/records/projects/hidden-values.ts';
import type { Container } from '../../../cluster/objects/types.ts';
import type { ProbeAction, ProbeResult } from '../../../cluster/ports/probes.ts';
import { containerNamed, currentSandbox, newest } from './context.ts';
import type { PodDependencies } from './dependencies.ts';
import { expand } from './env.ts';
import { hiddenVariablesOf } from './hidden-variables.ts';

export interface HandlerEvent {
  readonly type: `handler.${ProbeResult['outcome']}`;
  readonly message: string;
  readonly warning?: string;
  /** Of a command: the message without the command itself, whose arguments may be passwords. */
  readonly output?: string;
}

export interface HandlerInput {
  readonly deps: PodDependencies;
  /** The container's name. */
  readonly name: string;
  readonly handler: Handler;
  readonly isReadiness?: boolean;
  readonly isPreStop?: boolean;
  /** Null for a hook, which runs until it ends or its container does. */
  readonly timeoutMs: number | null;
}

export const runHandler = fromCallback<EventObject, HandlerInput>(({ input, sendBack }) => {
  const { deps, name, handler, timeoutMs } = input;
  const reply = ({ outcome, ...words }: ProbeResult & Pick<HandlerEvent, 'output'>): void =>
    sendBack({ ...words, type: `handler.${outcome}` });
  const replyAfter = (delayMs: number, result: ProbeResult): (() => void) => {
    const timer = deps.clock.setTimeout(() => reply(result), delayMs);
    return () => deps.clock.clearTimeout(timer);
  };
  const sandbox = currentSandbox(deps.facts)?.fact;
  // A dead sandbox's address may belong to another pod by now.
  const podIP = sandbox?.running === true ? sandbox.ip : '';
  if (handler.sleep !== undefined) {
    const sleepMs = (handler.sleep.seconds ?? 0) * 1000;
    const slept = { outcome: 'success', message: '' } as const;
    if (podIP !== '' && isDrain(input)) {
      const target = { container: newest(deps.facts, name)?.fact.id ?? '', sandbox: sandbox?.id ?? '', podIP };
      deps.probe({ ...target, action: { type: 'listens', host: podIP }, timeoutMs: sleepMs }, ({ outcome }) => {
        if (outcome === 'failure') reply(slept);
      });
    }
    return replyAfter(sleepMs, slept);
  }

  const container = containerNamed(deps.facts.pod, name);
  const hidden = refersToHidden(handler.exec?.command)
    ? hiddenVariablesOf(container, (secret) => deps.lookup.secret(deps.facts.pod.metadata.namespace ?? '', secret))
    : {};
  const action = actionOf(handler, container, podIP, timeoutMs === null, hidden);
  if ('error' in action) return replyAfter(0, { outcome: 'unknown', message: action.error });
  const { pod } = deps.facts,
    [first] = pod.spec.containers;
  const otherPorts =
    action.type === 'tcp' && input.isReadiness === true && first?.name === name ? readyPortsOf(pod) : [];
  function attempt(next: ProbeAction): void {
    const call = {
      container: newest(deps.facts, name)?.fact.id ?? '',
      sandbox: sandbox?.id ?? '',
      podIP,
      action: next,
      timeoutMs: Math.min(timeoutMs ?? Infinity, probeLimits.timeoutMsMax),
    };
    deps.probe(call, (result) => {
      const port = result.outcome === 'failure' ? otherPorts.shift() : undefined;
      if (port !== undefined && next.type === 'tcp') return attempt({ ...next, port });
      const output = next.type === 'exec' ? result.message.replaceAll(`"${next.command.join(' ')}"`, '…') : '';
      reply({
        ...result,
        message: withoutHiddenValues(result.message, hidden),
        output: withoutHiddenValues(output, hidden),
      });
    });
  }
  attempt(action);
  return () => void otherPorts.splice(0);
});

/**
 * Whether this hook is the preStop sleep that `shoal deploy` adds for in-flight requests, in a container that declares
 * no port. That sleep is skipped if the pod has no listening socket.
 */
function isDrain({ deps: { facts }, name, isPreStop }: HandlerInput): boolean {
  const { pod } = facts;
  if (!hasWatchedDrain(pod)) return false;
  const { ports = [] } = containerNamed(pod, name);
  return isPreStop === true && ports.length === 0;
}

export function actionOf(
  { exec, httpGet, tcpSocket, grpc }: Handler,
  container: Container,
  podIP: string,
  isHook: boolean,
  hidden: HiddenVariables = {},
): ProbeAction | { readonly error: string } {
  if (exec !== undefined) {
    // Release 0.1.0 stored empty hooks.
    if (!exec.command?.length) return { error: 'exec has no command' };
    const command = isHook ? withHiddenValues(exec.command, hidden) : expandLiterals(exec.command, container, hidden);
    return { type: 'exec', command };
  }
  if (isHook && httpGet === undefined) return { error: 'a hook must use exec, httpGet or sleep' };
  const wanted = (httpGet ?? tcpSocket ?? grpc)?.port;
  const port =
    typeof wanted === 'number' ? wanted : container.ports?.find(({ name }) => name === wanted)?.containerPort;
  if (port === undefined) return { error: `container ${container.name} has no port named "${wanted}"` };
  const host = (httpGet ?? tcpSocket)?.host || podIP;
  if (host === '') return { error: 'the pod has no IP address' };
  if (grpc !== undefined) return { type: 'grpc', host, port, service: grpc.service ?? '' };
  if (httpGet === undefined) return { type: 'tcp', host, port };
  return {
    type: 'http',
    scheme: httpGet.scheme === 'HTTPS' ? 'https' : 'http',
    host,
    port,
    path: httpGet.path ?? '/',
    headers: httpGet.httpHeaders ?? [],
    anyStatus: isHook,
  };
}

/** As in Kubernetes, `$(NAME)` in a probe's command sees only the values written in the spec. It also sees hidden ones. */
function expandLiterals(command: readonly string[], { env = [] }: Container, hidden: HiddenVariables): string[] {
  const values = new Map([...Object.entries(hidden), ...env.map(({ name, value = '' }) => [name, value] as const)]);
  return command.map((word) => expand(word, (name) => values.get(name)));
}
