// A worker's end of logs, exec, metrics and statecharts. It only answers members, through the one that serves it.

import { unreachable } from '../../cluster/assert.ts';
import type { PeerId } from '../../cluster/ids.ts';
import type { ContainersEvent } from '../../cluster/ports.ts';
import { decodeMessage, isRefusal } from '../../cluster/wire.ts';
import { passesToWorker } from '../../cluster/workers/relay.ts';
import type { Agents } from '../agents/agents.ts';
import type { RuntimeCalls } from '../agents/runtime.ts';
import type { StatsPages } from '../agents/stats/pages.ts';
import type { Core } from '../core/core.ts';
import { senderOf } from '../core/send.ts';
import { createActorQueries } from '../node-api/actor-queries.ts';
import { createKubeletPages } from '../node-api/kubelet-pages.ts';
import { kubeletMetricsPage } from '../node-api/metrics.ts';
import { createRouteQueries } from '../node-api/route-queries.ts';
import { createServedFlows } from '../node-api/served-flows.ts';
import { createLogStreams } from '../node-api/streams.ts';
import { createUsages } from '../node-api/usage.ts';

export type StreamEvent = Extract<ContainersEvent, { type: `log-${string}` | `flow-${string}` }>;

export interface Streams {
  readonly page: StatsPages;
  frame(from: PeerId, frame: Uint8Array): void;
  event(event: StreamEvent): void;
  isAnyOpen(): boolean;
  /** The session ended, and every stream with it. */
  detached(): void;
}

export function createStreams(core: Core, { kubelet, whenDropped }: Agents, runtime: RuntimeCalls): Streams {
  const hooks = { send: senderOf(core), lives: () => false, ended: () => undefined };
  const page: StatsPages = (path, done) =>
    path === '/metrics'
      ? done(200, kubeletMetricsPage(core, kubelet.figures(), runtime.families()))
      : kubelet.page(path, done);
  const logs = createLogStreams(core, {
    ...hooks,
    container: ({ podUid, container, previous }) => kubelet.container(podUid, container, previous),
  });
  const flows = createServedFlows(core, { ...hooks, target: kubelet.target });
  const usages = createUsages(core, { ...hooks, measure: kubelet.usage.measure });
  const pages = createKubeletPages(core, page, hooks.lives),
    actors = createActorQueries(core);
  const routes = createRouteQueries(core, whenDropped);
  const callers = new Set<PeerId>();

  return {
    page,
    frame(from, frame) {
      const message = decodeMessage(frame);
      if (isRefusal(message) || !passesToWorker(message))
        return core.trace('wire', 'refused', { from, why: 'not for a worker' });
      callers.add(from);
      switch (message.kind) {
        case 'logs-open':
        case 'logs-credit':
        case 'logs-close':
          return logs.message(from, message);
        case 'flow-open':
        case 'flow-input':
        case 'flow-credit':
        case 'flow-close':
          return void flows.message(from, message);
        case 'usage-ask':
          return usages.message(from, message);
        case 'routes-ask':
          return routes.message(from, message);
        case 'page-ask':
          return pages.message(from, message);
        case 'actors-ask':
          return actors.message(from, message);
        default:
          return unreachable(message);
      }
    },
    event(event) {
      if (event.type === 'log-chunk') logs.chunk(event.stream, event.data);
      else if (event.type === 'log-end') logs.ended(event.stream, event.error);
      else flows.container(event);
    },
    isAnyOpen: () => logs.isServing() || flows.isServing(),
    detached() {
      for (const caller of callers) for (const served of [logs, flows]) served.disconnected(caller);
      callers.clear();
    },
  };
}
