// Keeps the node's pod network in line with the local state. It needs no quorum.

import { setup } from 'xstate';
import { limits } from '../../../cluster/limits.ts';
import { podNetworkLimits } from '../../../cluster/limits/pod-network.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import type { Concerns } from '../../../cluster/state/concerns.ts';
import { startRoot } from '../../root.ts';
import type { PeerServices } from '../../services.ts';
import type { Agent, Reachability } from '../agent.ts';
import { networkPlan } from './plan.ts';
import { createPortReport } from './port-report.ts';

const podNetworkMachine = setup({
  types: { events: {} as { readonly type: 'start' | 'changed' | 'pod-added' } },
  actions: { configure: () => undefined },
}).createMachine({
  id: 'pod-network',
  initial: 'waiting',
  states: {
    // A state that is still being replayed would remove routes that running pods depend on.
    waiting: { on: { start: 'configured' } },
    configured: { entry: 'configure', on: { 'changed': 'batching', 'pod-added': 'urgent' } },
    batching: { after: { [limits.routesSettleMs]: 'configured' }, on: { 'pod-added': 'urgent' } },
    // A new pod gets no sandbox until it is in the plan.
    urgent: { after: { 0: 'configured' } },
  },
});

export function createPodNetworkAgent(services: PeerServices, paths?: Reachability): Agent | null {
  const port = services.host?.ports.podNetwork;
  if (port === undefined) return null;
  const { name } = services.self;
  let hasIsolatedPods = false;

  const configure = (): void => {
    const plan = networkPlan(services.state(), name);
    hasIsolatedPods = plan.pods.some(({ ingress, egress }) => ingress !== null || egress !== null);
    const unreachable = new Set(paths?.unreachable());
    port.configure(unreachable.size === 0 ? plan
      : { ...plan, nodes: plan.nodes.map((node) => (unreachable.has(node.name) ? { ...node, unreachable: true } : node)) });
  };
  const machine = podNetworkMachine.provide({ actions: { configure } });
  const actor = startRoot(machine, { id: 'pod-network', clock: services.clock });

  const report = createPortReport(services);
  let reportTimer: unknown;
  function reportPorts(): void {
    const ports = port?.listeningPorts?.();
    if (ports === undefined) return;
    if (ports !== null) report(ports);
    reportTimer = services.clock.setTimeout(reportPorts, podNetworkLimits.portReportIntervalMs);
  }

  function affectsPlan({ nodes, pods, references, networkPolicies, floatingIps }: Concerns): boolean {
    if (nodes.size > 0 || references.has('kube-system') || networkPolicies === true || floatingIps === true) return true;
    // A policy can select pods on any node.
    return hasIsolatedPods ? pods.size > 0 : pods.has(name);
  }

  return {
    start() {
      actor.send({ type: 'start' });
      reportPorts();
    },
    changes(concerns) {
      const hasNewPod = concerns.pods.get(name)?.some(({ previous }) => (previous as Pod | null)?.spec.nodeName !== name);
      if (hasNewPod) actor.send({ type: 'pod-added' });
      else if (actor.snapshot().value === 'configured' && affectsPlan(concerns)) actor.send({ type: 'changed' });
    },
    reachability: () => actor.send({ type: 'changed' }),
    stop() {
      if (reportTimer !== undefined) services.clock.clearTimeout(reportTimer);
      actor.stop();
    },
  };
}
