// Flows that this peer serves to others: their clients' exec, attach and port-forward into containers that
// run here. What always holds: a flow whose peer went away, or started anew, is closed, and what was started
// for it is ended.

import type { PeerId, RequestId } from '../../cluster/ids.ts';
import { limits } from '../../cluster/limits.ts';
import { failedFlow } from '../../cluster/flow.ts';
import type { FlowEnd, FlowOutput, FlowTarget } from '../../cluster/flow.ts';
import type { PeerMessage } from '../../cluster/messages.ts';
import type { ContainersEvent } from '../../cluster/ports.ts';
import type { StreamsRequest } from '../../cluster/protocol/request.ts';
import type { Core } from '../core/core.ts';
import { noData } from './streams.ts';

export type FlowMessage = Extract<PeerMessage, { kind: `flow-${string}` }>;
export type FlowContainersEvent = Extract<ContainersEvent, { type: `flow-${string}` }>;

export interface FlowHooks {
  send(to: PeerId, message: PeerMessage): void;
  /** As for logs. */
  lives(peer: PeerId): boolean;
  /** What is wanted, as it is on this peer; null: it does not run here. */
  target(streams: StreamsRequest, port: number): FlowTarget | null;
  /** This peer has ended a client's request. */
  ended(id: RequestId): void;
}

/** Both say whether it concerned a flow that is served here. */
export interface ServedFlows {
  message(from: PeerId, message: FlowMessage): boolean;
  container(event: FlowContainersEvent): boolean;
  disconnected(peer: PeerId): void;
  /** Whether any flow is open. */
  isServing(): boolean;
}

/** `flow`: the name by which the other peer knows it. */
interface Served { readonly to: PeerId; readonly flow: string; sent: number; expected: number }

export function createServedFlows(core: Core, hooks: FlowHooks): ServedFlows {
  const all = new Map<string, Served>();

  function output(served: Served, out: FlowOutput): void {
    hooks.send(served.to, { kind: 'flow-output', flow: served.flow, sequence: served.sent, output: out });
    served.sent += 1;
  }

  function drop(which: (served: Served) => boolean): void {
    for (const [name, served] of [...all]) {
      if (!which(served)) continue;
      all.delete(name);
      core.ports.containers.closeFlow(name);
    }
  }

  function open(name: string, to: PeerId, message: Extract<FlowMessage, { kind: 'flow-open' }>): void {
    const { flow, streams, port } = message, served: Served = { to, flow, sent: 0, expected: 0 };
    const run = runOf(flow);
    drop((each) => each.to === to && runOf(each.flow) !== run);
    const ofPeer = [...all.values()].filter((each) => each.to === to).length;
    if (all.size >= limits.flowsServedMax || ofPeer >= limits.flowsPerPeerMax) {
      return output(served, { type: 'end', end: failedFlow('too many streams on the node that runs the pod') });
    }
    const target = hooks.target(streams, port);
    if (target === null) return output(served, { type: 'end', end: notThere(streams) });
    all.set(name, served);
    output(served, { type: 'opened' });
    if (ofPeer < limits.flowBonusesMax) {
      hooks.send(to, { kind: 'flow-credit', flow, bytes: limits.flowBonusBytes });
    }
    core.ports.containers.openFlow(name, target, limits.flowWindowBytes);
  }

  function message(from: PeerId, incoming: FlowMessage): boolean {
    const { kind, flow } = incoming, name = `peer/${from}/${flow}`, served = all.get(name);
    if (kind === 'flow-open') {
      if (served === undefined) open(name, from, incoming);
      return true;
    }
    if (served === undefined) {
      if (kind !== 'flow-input') return false;
      // This peer has started anew since, or has ended it.
      hooks.send(from, { kind: 'flow-close', flow });
      return true;
    }
    if (kind === 'flow-credit') core.ports.containers.flowCredit(name, incoming.bytes);
    if (kind === 'flow-close') drop((each) => each === served);
    if (kind !== 'flow-input') return true;
    const { input } = incoming;
    if (incoming.sequence === served.expected) {
      served.expected += 1;
      if (input.type !== 'data' || input.data.length > 0) core.ports.containers.flowInput(name, input);
      else output(served, { type: 'data', channel: 'stdout', data: noData });
    } else {
      drop((each) => each === served);
      output(served, { type: 'end', end: failedFlow('stream data was lost between peers; please try again') });
    }
    return true;
  }

  function container(event: FlowContainersEvent): boolean {
    const served = all.get(event.flow);
    if (served === undefined) return false;
    if (event.type === 'flow-taken') {
      hooks.send(served.to, { kind: 'flow-credit', flow: served.flow, bytes: event.bytes });
    } else if (event.type === 'flow-output') {
      output(served, { type: 'data', channel: event.channel, data: event.data });
    } else {
      all.delete(event.flow);
      output(served, { type: 'end', end: event.end });
    }
    return true;
  }

  return {
    message,
    container,
    disconnected: (peer) => drop((served) => served.to === peer),
    isServing: () => all.size > 0,
  };
}

/** The run of a peer that a flow's name is of. */
const runOf = (flow: string): string => flow.slice(0, flow.indexOf('/'));

export function notThere(streams: StreamsRequest): FlowEnd {
  return failedFlow(streams.kind === 'portforward' ? 'pod not found'
    : `container not found (${JSON.stringify(streams.container)})`, true);
}
