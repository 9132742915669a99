// What makes Shoal's peers play another cluster: a control plane apart from the nodes, and the placements of a dump.

import { controllerOf } from '../../../cluster/objects/objects.ts';
import type { SchedulingPolicy } from '../../../cluster/objects/records/applications/scheduling-policy.ts';
import type { ClusterSpec } from '../file/load.ts';
import { capacityOf, hostnameLabel, withWorkers } from '../file/nodes.ts';
import type { ScenarioNode } from '../file/nodes.ts';
import { workloadIdOf } from '../file/surroundings/dump.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import type { AnyCluster } from './any-cluster.ts';
import { selectObjects } from './select.ts';
import { repairsByDefault } from '../../../cluster/state/applications/repair.ts';

/**
 * The node that stands for a managed control plane. It is no target for faults. As with kubeadm, a DaemonSet that
 * tolerates it runs there.
 */
export const controlPlane: ScenarioNode = {
  name: 'managed-control-plane',
  group: '',
  capacity: capacityOf({ cpu: '1000', memory: '4Ti' }),
  // Otherwise a spread over hosts would count it as an empty domain.
  labels: { [hostnameLabel]: '' },
  taints: [{ key: 'node-role.kubernetes.io/control-plane', effect: 'NoSchedule' }],
};

export const machinesOf = ({ platform, nodes, laterNodes = [] }: ClusterSpec): ScenarioNode[] =>
  platform === 'kubernetes'
    ? [controlPlane, ...withWorkers([...nodes, ...laterNodes], Infinity)]
    : [...nodes, ...laterNodes];

export function placingAsGiven(given: SchedulingPolicy, spec: ClusterSpec, played: () => AnyCluster): SchedulingPolicy {
  const { platform, placements = {} } = spec;
  const ruled: SchedulingPolicy = platform === 'kubernetes' ? { rules: platform, ...given } : given;
  // Decide whether the planner is enabled (`repair`) as a new cluster would. Do so before adding the filter below,
  // which would make the policy look custom.
  const policy = { ...ruled, repair: repairsByDefault(ruled) };
  if (platform !== 'kubernetes' && Object.keys(placements).length === 0) return policy;
  return {
    ...policy,
    filter(candidate, node, cluster) {
      const owner = controllerOf(candidate.pod);
      if (node.name === controlPlane.name && owner?.kind !== 'DaemonSet') return controlPlaneReason;
      const refusal = accountRefusal(played(), candidate.pod);
      if (refusal !== undefined) return refusal;
      const homes =
        played().isSetUp || owner?.kind === 'DaemonSet' ? [] : (placements[workloadIdOf(candidate.pod)] ?? []);
      const isVacant = ({ name, owners }: typeof node): boolean =>
        homes.filter((home) => home === name).length > (owners.get(owner?.uid ?? '') ?? 0);
      if (homes.length > 0 && !isVacant(node) && cluster.nodes.some(isVacant))
        return "node(s) didn't have this pod in the dump";
      return policy.filter?.(candidate, node, cluster);
    },
  };
}

const controlPlaneReason = 'node(s) ran the control plane';

/** Takes the control plane, which is not one of the user's nodes, out of the counts in a message of the scheduler. */
export const withoutControlPlane = (text: string): string =>
  text.replace(/0\/(\d+) nodes are available: (.*?)\.(?= |$)/, (_, total: string, list: string) => {
    const reasons = list.split(', ');
    const own =
      reasons.find((each) => each.endsWith(controlPlaneReason)) ??
      reasons.find((each) => each.includes(`taint {${controlPlane.taints[0]?.key}`));
    const rest = reasons.map((each) => (each === own ? each.replace(/^\d+/, (count) => `${Number(count) - 1}`) : each));
    const isCounted = own === undefined && /^\d/.test(list);
    return `0/${Number(total) - Number(!isCounted)} nodes are available: ${rest.filter((each) => !each.startsWith('0 ')).join(', ')}.`;
  });

/** Kubernetes refuses to create such a pod, whereas Shoal would run it without a token. Here it gets no node. */
export function accountRefusal({ spec, state }: AnyCluster, pod: Pod): string | undefined {
  const name = pod.spec.serviceAccountName || 'default';
  if (spec.platform !== 'kubernetes' || name === 'default' || pod.spec.nodeName !== undefined) return undefined;
  const found = selectObjects(state(), {
    apiVersion: 'v1',
    kind: 'ServiceAccount',
    namespace: pod.metadata.namespace,
    name,
  });
  return found?.length === 0 ? `serviceaccount "${name}" not found` : undefined;
}
