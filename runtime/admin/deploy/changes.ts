// Compares a plan with what is running: what happens to each service, which data it will see, and what needs consent.

import { stoppedReplicasAnnotation } from '../../../cluster/objects/compose-annotations.ts';
import { at, listAt, textAt } from '../../../cluster/objects/fields.ts';
import { endOf } from '../../../cluster/objects/job.ts';
import type { Job } from '../../../cluster/objects/job.ts';
import { compareQuantities } from '../../../cluster/objects/quantity.ts';
import { replicatedClassName } from '../../../cluster/objects/replicated-class.ts';
import type { KubeObject, Pod } from '../../../cluster/objects/types.ts';
import { writtenClaimsOf } from '../../../cluster/state/exclusive-claims.ts';
import type { ContainerPath } from './container-data.ts';
import { findIn, isOurs, kinds, serviceOf, workloadsIn } from './installed.ts';
import { supersededIn } from './leftovers.ts';
import { mayRun } from './stop.ts';
import { sourceAnnotation } from './translate/context.ts';
import type { Manifest } from './translate/context.ts';
import { claimsNamedBy, dataMountsOf, imageIn, notesOf } from './translate/deployed.ts';
import type { DataMount } from './translate/deployed.ts';
import { hostnameLabel } from './translate/placement.ts';
import { addressesTakenBy } from './translate/translate.ts';
import type { Plan } from './translate/translate.ts';
import { cleanPath } from './translate/volumes.ts';
import type { Unit } from './translate/workload.ts';

type Workload = Manifest | KubeObject;

export interface Situation {
  readonly plan: Plan;
  /** Also the services of the file that are not deployed now. */
  readonly whole: Plan;
  /** The services that are still in the file, whatever their profile. */
  readonly inFile: readonly string[];
  readonly installed: readonly KubeObject[];
  readonly pods: readonly Pod[];
  /** The last deployment, which tells what a service had before `shoal compose down`. */
  readonly before: readonly Unit[];
  /** The names of the Deployments whose pods the plan replaces. */
  readonly restarting: ReadonlySet<string>;
  readonly inContainers: readonly ContainerPath[];
  readonly prune: boolean;
}

export interface Step {
  readonly workload: string;
  readonly action: string;
  /** Its data, and what else the user should know. */
  readonly details: readonly string[];
}

export interface Changes {
  readonly steps: readonly Step[];
  /** Steps that need the user's consent. */
  readonly risks: readonly string[];
  /** Steps that would destroy data, and so can't be taken. */
  readonly refusals: readonly string[];
  /** By a workload's name, those that must have stopped before it starts. */
  readonly stopFirst: ReadonlyMap<string, readonly KubeObject[]>;
  /** The claims that will have grown when the rollout ends. */
  readonly growing: readonly Manifest[];
}

export function changesOf(situation: Situation): Changes {
  const { plan, installed, prune } = situation;
  const live = workloadsIn(installed),
    growing = plan.claims.filter((claim) => canGrow(situation, claim));
  const stopFirst = new Map(
    plan.units.map(({ workload }) => {
      const grown = claimsNamedBy(workload).filter((name) => growing.some(({ metadata }) => metadata.name === name));
      const users = live.filter((each) => claimsNamedBy(each).some((name) => grown.includes(name)));
      const displaced = rivalsOf(situation, workload).filter((rival) => !isUntouched(situation, rival));
      return [workload.metadata.name, [...new Set([...displaced, ...users])]];
    }),
  );
  const stopping = new Set([...stopFirst.values()].flat());
  const gone = live.filter((each) => findIn(workloadsOf(plan), each) === undefined && !isUntouched(situation, each));
  const isRemoved = (workload: KubeObject): boolean => prune || !isOrphan(situation, workload);
  const ending = (workload: KubeObject): string => {
    if (stopping.has(workload))
      return `stops first, because another service takes over its volume${isRemoved(workload) ? ', and is removed' : ''}`;
    return isRemoved(workload) ? 'is removed' : 'has left the file, but stays; --prune removes it';
  };
  const handedOver = (workload: KubeObject): string[] =>
    supersededIn(
      plan,
      isOrphan(situation, workload) ? installed.filter((each) => serviceOf(each) === serviceOf(workload)) : [],
    )
      .flatMap(addressesTakenBy)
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
    refusals: atStake.filter((each) => !hasCopy(situation, each)).map(howToSave),
    stopFirst,
    growing,
  };
}

const workloadsOf = ({ units }: Plan): Manifest[] => units.map(({ workload }) => workload);
const claimsIn = (workload: unknown): DataMount[] => dataMountsOf(workload).filter(({ claim }) => claim !== '');
const writtenBy = (workload: unknown): string[] =>
  claimsIn(workload).flatMap((each) => (each.isWritten ? each.claim : []));
const liveOf = ({ installed }: Situation, workload: Workload): KubeObject | undefined =>
  findIn(workloadsIn(installed), workload);
const claimOf = (objects: readonly Workload[], name: string): Workload | undefined =>
  findIn(objects, { ...kinds.claim, metadata: { name } });
const isNew = ({ installed }: Situation, claim: string): boolean => claimOf(installed, claim) === undefined;
const isOrphan = ({ inFile }: Situation, workload: KubeObject): boolean => !inFile.includes(serviceOf(workload) ?? '');
/** It is in the file, but not among the services to deploy. */
const isUntouched = (situation: Situation, workload: KubeObject): boolean =>
  !isOrphan(situation, workload) && !situation.plan.units.some(({ name }) => name === serviceOf(workload));
const isActive = (workload: KubeObject | undefined): boolean =>
  workload?.kind === 'Job'
    ? endOf(workload as Job) === null
    : workload !== undefined && at(workload, 'spec.replicas') !== 0;

function stepOf(situation: Situation, { workload, node }: Unit, stopping: ReadonlySet<KubeObject>): Step {
  const live = liveOf(situation, workload),
    { name } = workload.metadata;
  const inContainer = situation.inContainers.filter((each) => each.workload === name && each.mayHoldData);
  const isOld = live !== undefined && workload.kind === 'Deployment' && notesOf(workload) === undefined;
  const details = [
    ...dataMountsOf(workload).flatMap((mount) => mountLines(situation, mount)),
    ...(node === undefined ? [] : [`it is tied to the node ${node}, and won't fail over`]),
    ...(isOld ? inContainer.map(({ path }) => `${path}: only in its container, so a restart would empty it`) : []),
    ...(isOld ? ['its pods are as release 0.4.0 makes them, until it changes or you pass --force-recreate'] : []),
  ];
  const action = actionOf(workload, live, situation.restarting.has(name), live !== undefined && stopping.has(live));
  const previous =
    live ??
    findIn(
      situation.before.map((unit) => unit.workload),
      workload,
    );
  return {
    workload: name,
    action: `${action}${previous ? imageChange(imageIn(previous), imageIn(workload)) : ''}`,
    details,
  };
}

function actionOf(workload: Manifest, live: KubeObject | undefined, restarts: boolean, stops: boolean): string {
  if (workload.kind === 'Job') return isStillRunning(workload, live) ? 'is still running' : 'runs';
  const had = at(live, 'spec.replicas'),
    wanted = at(workload, 'spec.replicas') ?? had;
  if (live === undefined) return wanted === 0 ? 'has no replicas' : 'starts';
  const isStopped = had === 0 && live.metadata.annotations?.[stoppedReplicasAnnotation] !== undefined;
  if (isStopped && at(workload, 'spec.replicas') !== 0) return 'starts again';
  if (wanted === 0) return had === 0 ? 'has no replicas' : 'stops';
  const scaling = wanted === had ? [] : [`goes from ${had} to ${wanted} ${wanted === 1 ? 'replica' : 'replicas'}`];
  return [...(restarts || stops ? ['restarts'] : []), ...scaling].join(' and ') || 'is unchanged';
}

/** An interrupted deployment has left this very Job running. Replacing it would kill a migration halfway. */
export const isStillRunning = (job: Manifest, live: KubeObject | null | undefined): boolean =>
  isActive(live ?? undefined) &&
  live?.metadata.deletionTimestamp === undefined &&
  notesOf(job)?.hash === notesOf(live)?.hash;

function imageChange(from: string, to: string): string {
  const [oldName, newName] = [from, to].map((image) => image.split('@')[0]);
  if (from === to) return '';
  return oldName === newName ? ` with another build of ${newName}` : ` with the image ${newName} instead of ${oldName}`;
}

function mountLines(situation: Situation, { target, claim, hostPath, subPath }: DataMount): string[] {
  if (claim === '') return [`${target}: the node's ${hostPath}`];
  const wanted = claimOf(situation.plan.claims, claim),
    existing = claimOf(situation.installed, claim);
  const [kind, path] = (wanted ?? existing)?.metadata.annotations?.[sourceAnnotation]?.split(/:(.*)/) ?? [];
  const size = textAt(wanted, 'spec.resources.requests.storage');
  const growth =
    !wanted || !isShort(wanted, existing)
      ? ''
      : canGrow(situation, wanted as Manifest)
        ? `, which grows to ${size}`
        : `, which grows to ${size} once all its users restart`;
  const what = `${subPath && `${subPath} in `}the ${existing ? '' : 'new '}volume ${claim}${growth}`;
  if (kind === 'folder') return [`${target}: ${what}, which stands in for ./${path}`];
  if (kind !== 'anonymous' || existing !== undefined) return [`${target}: ${what}`];
  const price =
    textAt(wanted, 'spec.storageClassName') === replicatedClassName
      ? `limits it to ${size}, stops the service when the cluster loses its quorum,`
      : 'ties the service to one node';
  return [
    `${target}: ${what}, which only this replica mounts`,
    `  Keeping that data ${price} and leaves a gap in updates.`,
    `  If it is scratch space, set x-shoal.scratch: [${target}].`,
  ];
}

/** A replicated volume grows only while it is being mounted. */
function isShort(wanted: Workload, existing: Workload | undefined): boolean {
  const capacity = textAt(existing, 'status.capacity.storage');
  if (capacity === '' || textAt(existing, 'spec.storageClassName') !== replicatedClassName) return false;
  return (compareQuantities(capacity, textAt(wanted, 'spec.resources.requests.storage')) ?? 0) < 0;
}

/** The plan mounts it, and may restart all that use it. */
function canGrow(situation: Situation, claim: Manifest): boolean {
  const { plan, installed } = situation,
    uses = (workload: Workload): boolean => claimsNamedBy(workload).includes(claim.metadata.name);
  return (
    isShort(claim, findIn(installed, claim)) &&
    workloadsOf(plan).some((each) => uses(each) && at(each, 'spec.replicas') !== 0) &&
    workloadsIn(installed).every((each) => !uses(each) || !isActive(each) || findIn(workloadsOf(plan), each))
  );
}

/** The claims that a workload doesn't write to yet. */
function takenBy(situation: Situation, workload: Manifest): string[] {
  const live = liveOf(situation, workload),
    before = live?.kind === 'Job' || isActive(live) ? writtenBy(live) : [];
  return writtenBy(workload).filter((claim) => !before.includes(claim));
}

/** Those that write to a claim which `workload` takes over, although the file no longer gives it to them. */
function rivalsOf(situation: Situation, workload: Manifest): KubeObject[] {
  const taken = takenBy(situation, workload),
    { whole, installed } = situation;
  return workloadsIn(installed).filter((other) => {
    const isOfOtherProfile = !isOrphan(situation, other) && !whole.units.some(({ name }) => name === serviceOf(other));
    if (isOfOtherProfile || findIn([workload], other) || (other.kind === 'Job' && !isActive(other))) return false;
    const allowed = writtenBy(findIn(workloadsOf(whole), other));
    return writtenBy(other).some((claim) => taken.includes(claim) && !allowed.includes(claim));
  });
}

function secondWriters(situation: Situation, { workload }: Unit): string[] {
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

function emptyStarts(situation: Situation, { workload }: Unit): string[] {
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
        live && isNew(situation, claim) && !wasInContainer(target) && (live.kind !== 'Job' || heldData(target)),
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

function dataLeftBehind(situation: Situation, gone: readonly KubeObject[]): string[] {
  const { plan, installed, before, prune } = situation;
  const live = workloadsIn(installed),
    staying = live.filter((each) => isUntouched(situation, each));
  const after = [...workloadsOf(plan), ...staying],
    fresh = workloadsOf(plan)
      .flatMap(claimsIn)
      .filter(({ claim }) => isNew(situation, claim));
  const isStillSeen = (old: DataMount, owner: Workload): boolean =>
    after
      .filter((each) => old.claim !== '' || tiedNodeOf(each) === tiedNodeOf(owner))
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
        const what = claim === '' ? `${hostPath} on ${tiedNodeOf(workload)}` : `the volume ${claim}`;
        return `${what}, which ${workload.metadata.name} has at ${target}, would be left behind with its data`;
      });
  });
}

const lossesIn = ({ inContainers }: Situation, workloads: readonly KubeObject[]): ContainerPath[] =>
  inContainers.filter((each) => each.mayHoldData && workloads.some(({ metadata }) => metadata.name === each.workload));

/** The plan mounts a claim at that path which exists, and which the container doesn't have yet. */
function hasCopy(situation: Situation, { workload: name, path }: ContainerPath): boolean {
  const [live, next] = [workloadsIn(situation.installed), workloadsOf(situation.plan)].map((workloads: Workload[]) =>
    workloads.find(({ metadata }) => metadata.name === name),
  );
  return claimsIn(next).some(
    ({ claim, target }) =>
      cleanPath(target) === path && !isNew(situation, claim) && !claimsNamedBy(live).includes(claim),
  );
}

const howToSave = ({ workload, path }: ContainerPath): string =>
  [
    `services.${workload}: its files in ${path} exist only in its container, which would be replaced.`,
    'Stop its clients, have it write everything to disk, copy the files into a volume, and deploy again at once:',
    `  shoal compose cp -a ${workload}:${path}/. - | shoal compose data import ${workload}:${path} -`,
    `If they don't matter, set x-shoal.scratch: [${path}] instead.`,
  ].join('\n    ');
