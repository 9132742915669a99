// Keeps the node's pod network in line with the local state. It needs no quorum.

import { setup } from 'xstate';
import { splitKey } from '../../../cluster/ids.ts';
import { limits } from '../../../cluster/limits.ts';
import { podNetworkLimits } from '../../../cluster/limits/pod-network.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import type { Concerns } from '../../../cluster/state/concerns.ts';
import { refreshPodLabels } from '../../../cluster/state/pods-by-label.ts';
import type { Change } from '../../../cluster/state/types.ts';
import { startRoot } from '../../core/root.ts';
import type { PeerServices } from '../../core/services.ts';
import type { Agent, Reachability } from '../agent.ts';
import { createIpv6Report } from './ipv6-report.ts';
import { changesSharedPart, networkPlan } from './plan.ts';
import { changesRules } from './policy.ts';
import type { PodTest } from './policy.ts';
import { createPortReport } from './port-report.ts';
import { trackRouting } from './routing.ts';

export const podNetworkMachine = setup({
  types: { events: {} as { readonly type: 'start' | 'changed' | 'pod-added' } },
  actions: { configure: () => undefined },
}).createMachine({
  id: 'pod-network',
  initial: 'waiting',
  states: {
    // A state that is still being replayed would remove routes that running pods depend on.
    waiting: { on: { start: 'configured' } },
    configured: { entry: 'configure', on: { changed: 'batching', 'pod-added': 'urgent' } },
    batching: { after: { [limits.routesSettleMs]: 'configured' }, on: { 'pod-added': 'urgent' } },
    // A new pod gets no sandbox until it is in the plan.
    urgent: { after: { 0: 'configured' } },
  },
});

export function createPodNetworkAgent(services: PeerServices, paths?: Reachability): Agent | null {
  const port = services.host?.ports.podNetwork;
  if (port === undefined) return null;
  const { name } = services.self;
  const routing = trackRouting(name);
  let tests: PodTest[] = [];

  const configure = (): void => {
    tests = [];
    const plan = networkPlan(
      services.state(),
      name,
      tests,
      routing(services.state(), services.host?.ports.network?.contacts?.()),
    );
    const unreachable = new Set(paths?.unreachable());
    port.configure(
      unreachable.size === 0
        ? plan
        : {
            ...plan,
            nodes: plan.nodes.map((node) => (unreachable.has(node.name) ? { ...node, unreachable: true } : node)),
          },
    );
  };
  const machine = podNetworkMachine.provide({ actions: { configure } });
  const actor = startRoot(machine, { id: 'pod-network', clock: services.clock });

  const report = createPortReport(services);
  const reportIpv6 = createIpv6Report(services);
  let reportTimer: unknown;
  function reportPorts(): void {
    const ports = port?.listeningPorts?.();
    if (ports === undefined) return;
    if (ports !== null) report(ports);
    if (port?.ipv6 !== undefined) reportIpv6(port.ipv6());
    reportTimer = services.clock.setTimeout(reportPorts, podNetworkLimits.portReportIntervalMs);
  }

  function affectsPlan({ pods, networkPolicies, floatingIps }: Concerns, changes: readonly Change[]): boolean {
    if (pods.has(name) || networkPolicies === true || floatingIps === true) return true;
    return (
      changesSharedPart(changes) ||
      (tests.length > 0 &&
        changes.some((change) => splitKey(change.key).resource === resources.pods && changesRules(tests, change)))
    );
  }

  return {
    start() {
      actor.send({ type: 'start' });
      reportPorts();
    },
    changes(concerns, changes) {
      if (concerns.pods.size > 0) refreshPodLabels(services.state());
      const hasNewPod = concerns.pods
        .get(name)
        ?.some(({ previous }) => (previous as Pod | null)?.spec.nodeName !== name);
      if (hasNewPod) actor.send({ type: 'pod-added' });
      else if (actor.snapshot().value === 'configured' && affectsPlan(concerns, changes))
        actor.send({ type: 'changed' });
    },
    reachability: () => actor.send({ type: 'changed' }),
    stop() {
      if (reportTimer !== undefined) services.clock.clearTimeout(reportTimer);
      actor.stop();
    },
  };
}
