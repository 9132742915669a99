// Draws a random sample of a workload's applications, so that each seed has a different mix and a sweep can vary the
// load.

import { BadInput } from '../../world/artefact.ts';
import { randomFor, resample } from '../model/distribution.ts';
import { labLimits } from '../model/limits.ts';
import type { ReplicaGroup } from './deployments.ts';

/**
 * Draws `count` applications at random. A standalone service counts as one application. For a given seed, a larger
 * sample is a superset of a smaller one.
 */
export function sampleGroups(
  groups: readonly ReplicaGroup[],
  count: number | undefined,
  seed: number,
): readonly ReplicaGroup[] {
  if (count === undefined) return groups;
  const applications = Map.groupBy(groups, ({ template: { service } }) => service?.application ?? service);
  const draws = resample([...applications.values()], randomFor(seed, 'sample'));
  const drawn: ReplicaGroup[] = [];
  let replicas = 0;
  for (let n = 1; n <= count; n++) {
    for (const group of draws.next().value) {
      drawn.push(n <= applications.size ? group : copyOf(group, `-copy-${n}`));
      replicas += group.replicas;
    }
    if (replicas > labLimits.replicasMax)
      throw new BadInput(`the sample has more than ${labLimits.replicasMax} replicas; draw a smaller one`);
  }
  return drawn;
}

function copyOf(group: ReplicaGroup, suffix: string): ReplicaGroup {
  const { service, labels } = group.template;
  if (service === null) return group;
  const copy = { ...service, name: service.name + suffix, application: service.application?.concat(suffix) };
  return { ...group, template: { ...group.template, service: copy, labels: { ...labels, app: copy.name } } };
}
