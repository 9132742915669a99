// Finds the steps of a plan that put data at risk.

import { at, listAt, textAt } from '../../../../cluster/objects/fields.ts';
import {
  isScratchPath,
  scratchPathsIn,
  strayDatabasesOf,
} from '../../../../cluster/objects/records/projects/stray-databases.ts';
import type { KubeObject, Pod } from '../../../../cluster/objects/types.ts';
import { writtenClaimsOf } from '../../../../cluster/state/volumes/exclusive-claims.ts';
import type { ContainerPath } from '../container-data.ts';
import { findIn, isOurs, serviceOf, workloadsIn } from '../live/installed.ts';
import { mayRun, podsOf } from '../live/stop.ts';
import { claimsNamedBy, dataMountsOf } from '../translate/deployed.ts';
import type { DataMount } from '../translate/deployed.ts';
import { isNfs } from '../translate/nfs.ts';
import { hostnameLabel } from '../translate/placement.ts';
import { cleanPath } from '../translate/paths.ts';
import type { Unit } from '../translate/workload.ts';
import {
  claimOf,
  claimsIn,
  isActive,
  isNew,
  isOrphan,
  isUntouched,
  rivalsOf,
  takenBy,
  workloadsOf,
  writtenBy,
} from '../situation.ts';
import type { Situation, Workload } from '../situation.ts';
import { isDaemonSet } from '../../../../cluster/objects/records/projects/servers.ts';

export function secondWriters(situation: Situation, { workload }: Unit): string[] {
  const taken = takenBy(situation, workload);
  const writers = [
    ...rivalsOf(situation, workload)
      .filter((rival) => isUntouched(situation, rival) && isActive(rival))
      .map((rival) => ({ who: rival.metadata.name, claims: writtenBy(rival) })),
    ...situation.pods
      .filter((pod) => !isOurs(pod) && mayRun(pod) && serviceOf(pod) === undefined && !isSeed(pod))
      .map((pod) => ({ who: `the pod ${pod.metadata.name}`, claims: writtenClaimsOf(pod) })),
  ];
  return writers.flatMap(({ who, claims }) =>
    claims
      .filter((claim) => taken.includes(claim))
      .map((claim) => `${workload.metadata.name} would write to the volume ${claim} while ${who} does`),
  );
}

const isSeed = ({ spec }: Pod): boolean => spec.containers[0]?.name === 'seed';

export function emptyStarts(situation: Situation, { workload }: Unit): string[] {
  const { name } = workload.metadata,
    live = workloadsIn(situation.installed).find(({ metadata }) => metadata.name === name);
  // Such a path was seen to be empty, or else the deployment is refused.
  const wasInContainer = (target: string): boolean =>
    situation.inContainers.some((each) => each.workload === name && each.path === cleanPath(target));
  const heldData = (target: string): boolean =>
    dataMountsOf(live).some((each) => `${cleanPath(target)}/`.startsWith(`${cleanPath(each.target)}/`));
  return claimsIn(workload)
    .filter(
      ({ claim, target }) =>
        live &&
        isNew(situation, claim) &&
        !isNfs(claimOf(situation.plan.claims, claim)) &&
        !wasInContainer(target) &&
        (live.kind !== 'Job' || heldData(target)),
    )
    .map(({ claim, target }) => `${name} would start on the new, empty volume ${claim} at ${target}`);
}

function tiedNodeOf(workload: Workload): string {
  const path =
    'spec.template.spec.affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms';
  const tie = listAt(listAt(workload, path)[0], 'matchExpressions').find(
    (each) => textAt(each, 'key') === hostnameLabel && textAt(each, 'operator') === 'In',
  );
  return listAt(tie, 'values').join();
}

const isEverywhere = (workload: Workload): boolean => isDaemonSet(workload) && tiedNodeOf(workload) === '';

export function dataLeftBehind(situation: Situation, gone: readonly KubeObject[]): string[] {
  const { plan, installed, before, prune } = situation;
  const live = workloadsIn(installed),
    staying = live.filter((each) => isUntouched(situation, each));
  const after = [...workloadsOf(plan), ...staying],
    fresh = workloadsOf(plan)
      .flatMap(claimsIn)
      .filter(({ claim }) => isNew(situation, claim));
  const isStillSeen = (old: DataMount, owner: Workload): boolean =>
    after
      .filter((each) => old.claim !== '' || tiedNodeOf(each) === tiedNodeOf(owner) || isEverywhere(each))
      .flatMap(dataMountsOf)
      .some(
        ({ claim, hostPath, subPath }) =>
          claim === old.claim && hostPath === old.hostPath && `${old.subPath}/`.startsWith(subPath && `${subPath}/`),
      );
  const takenDown = before.flatMap(({ workload }) =>
    findIn(live, workload) || !findIn(workloadsOf(plan), workload) ? [] : workload,
  );
  return [...live, ...takenDown].flatMap((workload) => {
    const hasLeft = gone.some((each) => each === workload && isOrphan(situation, each));
    // Removing a service is a risk only if it looks like a rename.
    const isReplaced = (old: DataMount): boolean => fresh.some(({ target }) => prune || target === old.target);
    return dataMountsOf(workload)
      .filter((old) => (old.claim === '' ? old.isWritten : !isNew(situation, old.claim)))
      .filter((old) => !isStillSeen(old, workload) && (!hasLeft || isReplaced(old)))
      .map(({ claim, hostPath, target }) => {
        const what = claim === '' ? `${hostPath} on ${tiedNodeOf(workload) || 'its nodes'}` : `the volume ${claim}`;
        return `${what}, which ${workload.metadata.name} has at ${target}, would be left behind with its data`;
      });
  });
}

export const lossesIn = ({ inContainers }: Situation, workloads: readonly KubeObject[]): ContainerPath[] =>
  inContainers.filter((each) => each.mayHoldData && workloads.some(({ metadata }) => metadata.name === each.workload));

/** The databases that nodes have found outside these workloads' volumes. A failed first deployment's hold nothing yet. */
export function lostDatabases({ plan, pods, before }: Situation, workloads: readonly KubeObject[]): string[] {
  return workloads
    .filter((workload) => before.some(({ name }) => name === serviceOf(workload)))
    .flatMap((workload) => {
      const scratch = scratchPathsIn(at(findIn(workloadsOf(plan), workload), 'spec.template.metadata') ?? {});
      const paths = new Set(podsOf(workload, pods).filter(mayRun).flatMap(strayDatabasesOf));
      return [...paths]
        .filter((path) => !isScratchPath(path, scratch))
        .map(
          (path) =>
            `${workload.metadata.name} would lose its database ${path}, which is outside its volumes; save it first with \`shoal compose cp\``,
        );
    });
}

/** The plan mounts a claim at that path which exists, and which the container doesn't have yet. */
export function hasCopy(situation: Situation, { workload: name, path }: ContainerPath): boolean {
  const [live, next] = [workloadsIn(situation.installed), workloadsOf(situation.plan)].map((workloads: Workload[]) =>
    workloads.find(({ metadata }) => metadata.name === name),
  );
  return claimsIn(next).some(
    ({ claim, target }) =>
      cleanPath(target) === path && !isNew(situation, claim) && !claimsNamedBy(live).includes(claim),
  );
}

export const howToSave = ({ workload, path }: ContainerPath): string =>
  [
    `services.${workload}: its files in ${path} exist only in its container, which would be replaced.`,
    'Stop its clients, have it write everything to disk, copy the files into a volume, and deploy again at once:',
    `  shoal compose cp -a ${workload}:${path}/. - | shoal compose data import ${workload}:${path} -`,
    `If they don't matter, set x-shoal.scratch: [${path}] instead.`,
  ].join('\n    ');
