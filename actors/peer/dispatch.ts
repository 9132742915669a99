// Routes the events of the node's own ports to the timers, the agents and the self-checks. The rest go to the link.

import type { PeerEvent } from '../../cluster/ports.ts';
import type { Agents } from '../agents/agents.ts';
import type { HostCalls } from '../agents/host.ts';
import type { RuntimeCalls } from '../agents/runtime.ts';
import type { Core, Timers } from '../core/core.ts';
import { incarnationFact } from '../core/runs.ts';
import type { Health } from './health/health.ts';
import type { LinkEvent } from './link.ts';

export interface PeerRecipients {
  readonly timers: Timers;
  readonly agents: Agents;
  readonly health?: Pick<Health, 'disk'>;
  readonly runtime: RuntimeCalls;
  readonly host: HostCalls;
}

export function createPeerDispatcher(
  core: Core,
  { timers, agents, health, runtime, host }: PeerRecipients,
  toLink: (event: LinkEvent) => void,
): (event: PeerEvent) => void {
  return (event) => {
    switch (event.type) {
      case 'timer':
        return timers.fire(event.key);
      case 'fact-saved':
        return event.name === incarnationFact ? core.runs.saved() : undefined;
      case 'disk-probed':
      case 'persisted':
      case 'snapshot-saved':
      case 'disk-failed':
        health?.disk.event(event);
        return toLink(event);
      case 'runtime-done':
      case 'runtime-failed':
        runtime.completed(event);
        return agents.reviewReadiness();
      case 'container-changed':
      case 'container-gone':
      case 'sandbox-changed':
      case 'sandbox-gone':
      case 'runtime-health':
        agents.kubelet.fact(event);
        return agents.reviewReadiness();
      case 'host':
        if (event.op === undefined) agents.event(event);
        else host.completed(event.op, event.event);
        return agents.reviewReadiness();
      default:
        return toLink(event);
    }
  };
}
