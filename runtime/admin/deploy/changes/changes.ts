// Compares a plan with what is running: what happens to each service, which data it will see, and what needs consent.

import type { KubeObject } from '../../../../cluster/objects/types.ts';
import { findIn, serviceOf, workloadsIn } from '../live/installed.ts';
import { isSpent, supersededIn } from './leftovers.ts';
import { lossesOf } from './losses.ts';
import type { Manifest } from '../translate/context.ts';
import { claimsNamedBy, containerIn, dataMountsOf } from '../translate/deployed.ts';
import { runsOnGpu } from '../translate/gpus.ts';
import { addressesTakenBy } from '../translate/translate.ts';
import { canGrow, growsMounted, isOrphan, isUntouched, rivalsOf, workloadsOf } from '../situation.ts';
import type { Situation } from '../situation.ts';
import { oversizedClaims } from './sizes.ts';
import { stepOf } from './steps.ts';
import type { Step } from './steps.ts';
import { dataLeftBehind, emptyStarts, hasCopy, howToSave, lossesIn, lostDatabases, secondWriters } from './risks.ts';
import { isDaemonSet } from '../../../../cluster/objects/records/projects/servers.ts';
import { at, listAt } from '../../../../cluster/objects/fields.ts';
import { stoppedForHook } from './hook-runs.ts';

export interface Changes {
  readonly steps: readonly Step[];
  /** Steps that need the user's consent. */
  readonly risks: readonly string[];
  /** The domains, passwords and services that go. */
  readonly losses: readonly string[];
  /** Steps that would destroy data, or that the disks have no room for. */
  readonly refusals: readonly string[];
  /** By a workload's name, those that must have stopped before it starts. */
  readonly stopFirst: ReadonlyMap<string, readonly KubeObject[]>;
  /** The claims that will have grown when the rollout ends. */
  readonly growing: readonly Manifest[];
}

/** A range has thousands of ports. */
const namedAddressesMax = 32;

export function changesOf(situation: Situation): Changes {
  const { plan, installed, prune } = situation;
  const live = workloadsIn(installed),
    growing = plan.claims.filter((claim) => canGrow(situation, claim));
  const remounted = growsMounted(situation) ? [] : growing;
  const stopFirst = new Map(
    plan.units.map(({ workload }) => {
      const grown = claimsNamedBy(workload).filter((name) => remounted.some(({ metadata }) => metadata.name === name));
      const users = live.filter((each) => claimsNamedBy(each).some((name) => grown.includes(name)));
      const displaced = rivalsOf(situation, workload).filter((rival) => !isUntouched(situation, rival));
      const awaiting = findIn(situation.unchanged ?? [], workload) ? [] : stoppedForHook(workload, installed);
      return [
        workload.metadata.name,
        [...new Set([...displaced, ...users, ...awaiting, ...inOtherMode(live, workload)])],
      ];
    }),
  );
  const stopping = new Set([...stopFirst.values()].flat());
  const gone = live.filter((each) => findIn(workloadsOf(plan), each) === undefined && !isUntouched(situation, each));
  const isRemoved = (workload: KubeObject): boolean =>
    prune || !isOrphan(situation, workload) || isSpent(plan, workload);
  const ending = (workload: KubeObject): string => {
    if (workloadsOf(plan).some((each) => inOtherMode([workload], each).length > 0))
      return 'stops first, because its mode changes, and is removed';
    if (stopping.has(workload))
      return `stops first, because another service takes over its volume${isRemoved(workload) ? ', and is removed' : ''}`;
    if (
      plan.units.some(
        (unit) => unit.name === serviceOf(workload) && isDaemonSet(unit.workload) !== isDaemonSet(workload),
      )
    )
      return 'loses the pods of its old mode, once the new ones are ready';
    return isRemoved(workload) ? 'is removed' : 'has left the file, but stays; --prune removes it';
  };
  const handedOver = (workload: KubeObject): string[] =>
    supersededIn(
      plan,
      isOrphan(situation, workload) ? installed.filter((each) => serviceOf(each) === serviceOf(workload)) : [],
    )
      .map(addressesTakenBy)
      .flatMap((addresses) => (addresses.length > namedAddressesMax ? `${addresses.length} addresses` : addresses))
      .map((address) => `it gives up ${address}`);
  const ended = gone.filter((each) => isRemoved(each) || stopping.has(each)),
    replaced = live.filter((each) => situation.restarting.has(each.metadata.name) || stopping.has(each));
  const atStake = lossesIn(
    situation,
    replaced.filter((each) => !gone.includes(each)),
  );
  return {
    steps: [
      ...plan.units.map((unit) => stepOf(situation, unit, stopping)),
      ...gone.map((each) => ({ workload: each.metadata.name, action: ending(each), details: handedOver(each) })),
    ],
    risks: [
      ...plan.units.flatMap((unit) => [...emptyStarts(situation, unit), ...secondWriters(situation, unit)]),
      ...dataLeftBehind(situation, gone),
      ...lostDatabases(situation, [...new Set([...replaced, ...ended])]),
      ...lossesIn(situation, ended).map(
        ({ workload, path }) => `${workload} has files in ${path} that exist only in its container, and go with it`,
      ),
      ...atStake
        .filter((each) => hasCopy(situation, each))
        .map(
          ({ workload, path }) =>
            `${workload} would start on the copy of ${path} that you imported, and lose what it has written there since`,
        ),
    ],
    losses: lossesOf(situation),
    refusals: [...atStake.filter((each) => !hasCopy(situation, each)).map(howToSave), ...oversizedClaims(situation)],
    stopFirst,
    growing,
  };
}

/** The workload of a service that becomes global, or ceases to be, if it holds ports, files or a GPU that its successor needs. */
function inOtherMode(live: readonly KubeObject[], workload: Manifest): KubeObject[] {
  const startsFirst =
    at(workload, 'spec.strategy.rollingUpdate.maxUnavailable') === 0 ||
    at(workload, 'spec.updateStrategy.rollingUpdate.maxUnavailable') === 0;
  const holdsNode = (each: KubeObject): boolean =>
    (runsOnGpu(each) && runsOnGpu(workload) && !startsFirst) ||
    at(each, 'spec.template.spec.hostNetwork') === true ||
    listAt(containerIn(each), 'ports').some((port) => at(port, 'hostPort')) ||
    dataMountsOf(each).some(({ hostPath, isWritten }) => hostPath !== '' && isWritten);
  const isSameService = (each: KubeObject): boolean => serviceOf(each) === serviceOf(workload as KubeObject);
  return live.filter((each) => isSameService(each) && isDaemonSet(each) !== isDaemonSet(workload) && holdsNode(each));
}
