// Matches the workloads and containers of an old version to those that replace them in the new version.

import { matchesLabels } from '../../../../../cluster/objects/selector.ts';
import type { Container, Service } from '../../../../../cluster/objects/types.ts';
import type { ObjectInput } from '../../../../../sdk/client.ts';
import { namespaceOf, rollingKinds, templateOf } from '../../../file/surroundings/objects.ts';
import { programOf } from '../../../file/surroundings/settings.ts';
import { locationOf, volumeNamesOf } from './mounts.ts';

/**
 * Finds the replacement for a workload that the upgrade deletes: the most similar of the workloads that the upgrade
 * adds.
 */
export function successorOf(
  old: ObjectInput,
  added: readonly ObjectInput[],
  services: readonly Service[],
): ObjectInput | undefined {
  const isNear = (each: ObjectInput): boolean =>
    namespaceOf(each) === namespaceOf(old) || each.metadata.name === old.metadata.name;
  const ranked = added
    .filter((each) => isNear(each) && rollingKinds.includes(each.kind) === rollingKinds.includes(old.kind))
    .map((workload) => ({ workload, likeness: likenessOf(old, workload, services) }))
    .filter(({ likeness }) => likeness > 0)
    .sort((a, b) => b.likeness - a.likeness);
  return ranked[0]?.workload;
}

function likenessOf(old: ObjectInput, candidate: ObjectInput, services: readonly Service[]): number {
  const share = (traitsOf: (workload: ObjectInput) => readonly unknown[]): boolean =>
    traitsOf(old).some((trait) => traitsOf(candidate).includes(trait));
  const containersOf = (workload: ObjectInput): readonly Container[] => templateOf(workload)?.spec.containers ?? [];
  const selecting = (workload: ObjectInput): string[] =>
    services
      .filter((each) => namespaceOf(each) === namespaceOf(workload))
      .filter(({ spec }) => matchesLabels(spec?.selector, templateOf(workload)?.metadata?.labels))
      .map(({ metadata }) => metadata.name);
  // Signs of similarity, weakest first. Sidecars are the same in unrelated workloads, so only the first container
  // counts.
  const signs = [
    share((each) =>
      containersOf(each)
        .slice(0, 1)
        .map(({ name }) => name),
    ),
    share((each) => containersOf(each).slice(0, 1).map(programOf)),
    share(selecting),
    old.metadata.name === candidate.metadata.name,
    share(claimIdsOf),
  ];
  return signs.reduce((sum, isShared, i) => sum + Number(isShared) * 2 ** i, 0);
}

export const claimIdsOf = (workload: ObjectInput): string[] =>
  volumeNamesOf(workload).flatMap((name) => {
    const { store } = locationOf(workload, name);
    return store === undefined || store.type === 'host' ? [] : store.id;
  });

/** The container that replaces `old`, or undefined if `old` was removed. */
export function containerSuccessorOf(
  old: Container,
  before: readonly Container[],
  after: readonly Container[],
): Container | undefined {
  const added = after.filter(({ name }) => !before.some((each) => each.name === name));
  return (
    after.find(({ name }) => name === old.name) ??
    added.find((each) => programOf(each) === programOf(old)) ??
    (old === before[0] ? added[0] : undefined)
  );
}
