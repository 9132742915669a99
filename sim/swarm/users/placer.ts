// A user whose pods have placement constraints. Each wave has a gated pod that is released later, and pods that
// must stay together, stay apart or spread.

import type { PodPlacement } from '../../../cluster/objects/placement-types.ts';
import { clearPods } from './client.ts';
import type { UserClient, UserOptions } from './client.ts';

export interface PlacerOptions extends UserOptions {
  readonly nodes: readonly string[];
}

const pods = '/api/v1/namespaces/default/pods',
  topologyKey = 'kubernetes.io/hostname';
const stepMsMin = 3_000,
  stepMsMax = 15_000;
/** A request that timed out may still take effect, so the final clean-up is repeated. */
const cleanUpAfterMs = [0, 10_000, 30_000];

export function startPlacer(client: UserClient, { nodes, untilMs, nowMs }: PlacerOptions): void {
  const { random } = client;
  const later = (step: () => void): void =>
    client.later(random.between(stepMsMin, stepMsMax), () => {
      if (nowMs() < untilMs) step();
    });
  const pinned = (): PodPlacement => {
    const values = [nodes[random.below(nodes.length)] ?? ''];
    const nodeSelectorTerms = [{ matchExpressions: [{ key: topologyKey, operator: 'In' as const, values }] }];
    return { affinity: { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms } } } };
  };

  function create(group: string, count: number, placement: PodPlacement): void {
    for (let n = 1; n <= count; n += 1) {
      const body = {
        apiVersion: 'v1',
        kind: 'Pod',
        metadata: { name: `${group}-${n}`, labels: { placer: group } },
        spec: {
          ...placement,
          terminationGracePeriodSeconds: 1,
          containers: [{ name: 'one', image: 'shoal/placer:1' }],
        },
      };
      client.call({ method: 'POST', path: pods, body }, () => undefined);
    }
  }

  function wave(number: number): void {
    const group = `placer-${number}`,
      term = { topologyKey, labelSelector: { matchLabels: { placer: group } } };
    const required = { requiredDuringSchedulingIgnoredDuringExecution: [term] },
      kind = random.below(3);
    create(`${group}-gated`, 1, { schedulingGates: [{ name: 'example.com/wait' }] });
    if (kind === 0) {
      create(`${group}-near`, 1, { affinity: { podAffinity: required } });
      create(group, 1, pinned());
    } else if (kind === 1) create(group, 3, { affinity: { ...pinned().affinity, podAntiAffinity: required } });
    else create(group, 3, { topologySpreadConstraints: [{ ...term, maxSkew: 1, whenUnsatisfiable: 'DoNotSchedule' }] });
    const remove = (): void =>
      client.call({ method: 'DELETE', path: pods, query: 'labelSelector=placer' }, () => later(() => wave(number + 1)));
    const body = { spec: { schedulingGates: null } },
      path = `${pods}/${group}-gated-1`;
    later(() => client.call({ method: 'PATCH', patch: 'merge', path, body }, () => later(remove)));
  }

  later(() => wave(1));
  for (const ms of cleanUpAfterMs) client.later(Math.max(0, untilMs - nowMs()) + ms, () => clearPods(client, 'placer'));
}
