// Decides whether a claim that named no class is replicated or stays local, once its first pod has a node. One key
// serves all claims, so that two can't both count on the same room.

import { objectKey, splitKey } from '../../../../cluster/ids.ts';
import { replicatedLimits } from '../../../../cluster/limits/replicated-volumes.ts';
import { workloadLimits } from '../../../../cluster/limits/workloads.ts';
import type { Change } from '../../../../cluster/objects/commands.ts';
import { isDeleting } from '../../../../cluster/objects/finalizers.ts';
import {
  autoGrowAnnotation,
  copySize,
  replicatedClassName,
} from '../../../../cluster/objects/kinds/replicated-class.ts';
import {
  claimNamesOf,
  classKey,
  classNameOf,
  requestedSize,
  storage,
} from '../../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolumeClaim, StorageClass } from '../../../../cluster/objects/kinds/storage.ts';
import { workloads } from '../../../../cluster/objects/kinds/workloads.ts';
import { controllerOf, resources, updateOp } from '../../../../cluster/objects/objects.ts';
import { charge, openLedger } from '../../../../cluster/objects/quota/ledger.ts';
import { isOfProject } from '../../../../cluster/objects/records/projects/project-runs.ts';
import {
  storageNodeKey,
  storageNodes,
  volumeRecords,
} from '../../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { StorageNode, VolumeRecord } from '../../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { KubeObject, Pod } from '../../../../cluster/objects/types.ts';
import { get, list } from '../../../../cluster/state/query.ts';
import { quotasIn } from '../../../../cluster/state/quota.ts';
import type { State } from '../../../../cluster/state/state.ts';
import {
  afterReserving,
  areStockClasses,
  asReplicatedClaim,
  copiesNeeded,
  hindranceAmong,
  isUndecided,
  needsNoCopies,
  replicationAnnotation,
  takesAnyVolume,
} from '../../../../cluster/state/volumes/default-replication.ts';
import type { CopyHolder, Hindrance } from '../../../../cluster/state/volumes/default-replication.ts';
import { enforcesSizes } from '../../../../cluster/state/volumes/enforced-sizes.ts';
import { isReplicatedClaim } from '../../../../cluster/state/volumes/replicated-volumes.ts';
import { createStepTimers } from '../../../../cluster/stopwatches.ts';
import type { ControllerDefinition, ReconcileContext, Reconciliation, Step } from '../controller.ts';
import { unguarded } from '../culprits.ts';
import { noteOf } from '../pod-creation.ts';
import { warningOf } from '../steps.ts';
import { bestVolume, selectedNode, unboundVolumes, waitingClaims } from './matching.ts';
import { candidatesFor } from './replicated/observe.ts';
import { provisioningProblem } from './replicated/provisioning.ts';

const choiceKey = 'volumes/default-replication';

export function createDefaultReplicationController({ nowMs }: { nowMs(): number }): ControllerDefinition {
  const timers = createStepTimers(nowMs);

  function reconcile(state: State, _: string, { each = unguarded }: ReconcileContext): Reconciliation {
    const due = undecidedClaims(state).filter((claim) => claim.spec.volumeName || selectedNode(state, claim) !== null);
    if (due.length === 0) {
      timers.forget(choiceKey);
      return { steps: [] };
    }
    const steps: Step[] = [];
    const reserved = unplacedSizes(state);
    const isPatient = timers.elapsedMs(choiceKey, due[0]?.metadata.uid ?? '') < replicatedLimits.choicePatienceMs;
    for (const claim of due) {
      if (steps.length === workloadLimits.writesPerRoundMax) break;
      if (each.isResting(claim)) continue;
      each.attempt(storage.claims, claim, () => {
        const choice = choose(state, claim, reserved, isPatient);
        if (choice === 'wait') return;
        if (choice === 'replicated') reserved.push(copySize(requestedSize(claim)));
        steps.push({ ...stepFor(state, claim, choice), about: claim });
      });
    }
    return { steps, requeueAfterMs: replicatedLimits.choiceRetryMs };
  }

  return {
    name: 'default-replication',
    component: 'persistentvolume-controller',
    keysOf: (state, change) => (affectsChoice(state, change) ? [choiceKey] : []),
    allKeys: () => [choiceKey],
    startsIdle: (state) => undecidedClaims(state).length === 0,
    reconcile,
    forget: timers.forget,
  };
}

const undecidedClaims = (state: State): PersistentVolumeClaim[] =>
  list<PersistentVolumeClaim>(state, storage.claims).filter((claim) => isUndecided(claim) && !isDeleting(claim));

function affectsChoice(state: State, { type, key, object }: Change): boolean {
  const { resource } = splitKey(key);
  if (resource === storage.claims) return isUndecided(object as PersistentVolumeClaim);
  return resource === storageNodes && type === 'ADDED' && undecidedClaims(state).length > 0;
}

/** With `local`, nothing hinders replication, but the claim has no use for it. */
type Choice = 'replicated' | 'local' | Hindrance;

/** `reserved` has the sizes of the volumes whose copies have no nodes yet. */
function choose(
  state: State,
  claim: PersistentVolumeClaim,
  reserved: readonly number[],
  isPatient: boolean,
): Choice | 'wait' {
  const replicatedClass = get<StorageClass>(state, classKey(replicatedClassName));
  const localClass = get<StorageClass>(state, classKey(classNameOf(claim)));
  if (replicatedClass === null || !areStockClasses(localClass, replicatedClass)) return 'local';
  const free = unboundVolumes(state);
  if (!takesAnyVolume(claim) || bestVolume(state, claim, free) !== null) return 'local';
  const users = list<Pod>(state, resources.pods, claim.metadata.namespace).filter((pod) =>
    claimNamesOf(pod).includes(claim.metadata.name),
  );
  if (users.some((pod) => needsNoCopies(claim, pod, statefulSetOf(state, pod)))) return 'local';
  const replicated = asReplicatedClaim(claim);
  const overQuota = quotaHindrance(state, replicated);
  if (overQuota !== null) return overQuota;
  // A retained volume that its owner has released for reuse needs no further room.
  if (bestVolume(state, replicated, free) !== null) return 'replicated';
  return chooseByNodes(state, replicated, replicatedClass, reserved, isPatient);
}

function chooseByNodes(
  state: State,
  claim: PersistentVolumeClaim,
  replicatedClass: StorageClass,
  reserved: readonly number[],
  isPatient: boolean,
): Choice | 'wait' {
  const candidates = candidatesFor(state, undefined);
  const podNode = selectedNode(state, claim)?.metadata.name ?? '';
  const isSilent = candidates.some(({ engine, presence }) => engine === 'unknown' && presence === 'up');
  if (isPatient && (isSilent || reportOf(state, podNode) === null)) return 'wait';
  const needed = copiesNeeded(candidates.length === 2);
  let holders = candidates.flatMap(({ name, freeBytes }): CopyHolder | [] => {
    const report = reportOf(state, name);
    return report === null ? [] : { name, problem: report.problem, freeBytes: freeBytes() };
  });
  for (const sizeBytes of reserved) holders = afterReserving(holders, needed, sizeBytes);
  const hindrance = hindranceAmong(holders, needed, [copySize(requestedSize(claim))]);
  // While a copy is being created, it may count twice: as promised, and in its node's report.
  if (hindrance?.obstacle === 'no-room' && isPatient && isCreatingCopies(state)) return 'wait';
  if (hindrance !== null) return hindrance;
  const why = mountProblem(state, podNode) ?? provisioningProblem(state, claim, replicatedClass);
  return why === null ? 'replicated' : { obstacle: 'no-nodes', why };
}

const reportOf = (state: State, node: string): StorageNode | null => get<StorageNode>(state, storageNodeKey(node));

/** The pod may have no other node to go to. */
function mountProblem(state: State, node: string): string | null {
  const { problem = 'it has not said whether it can mount replicated volumes' } = reportOf(state, node) ?? {};
  return problem && `its pod is placed on ${node}: ${problem}`;
}

function statefulSetOf(state: State, pod: Pod): KubeObject | null {
  const owner = controllerOf(pod);
  if (owner?.kind !== 'StatefulSet') return null;
  return get(state, objectKey(workloads.statefulSets, pod.metadata.namespace ?? '', owner.name));
}

/** The claim has been charged already, except to the limits on the class `replicated`. */
function quotaHindrance(state: State, claim: PersistentVolumeClaim): Hindrance | null {
  for (const quota of quotasIn(state, claim.metadata.namespace ?? '')) {
    const ledger = openLedger(quota);
    const hard = new Map([...ledger.hard].filter(([name]) => name.startsWith(`${replicatedClassName}.storageclass.`)));
    const why = charge({ ...ledger, hard }, { resource: storage.claims, before: null, now: claim });
    if (why !== null) return { obstacle: 'no-quota', why };
  }
  return null;
}

/** The sizes of the replicated volumes that are about to get their first copies. */
function unplacedSizes(state: State): number[] {
  const claims = waitingClaims(state).filter(
    (claim) => isReplicatedClaim(state, claim) && selectedNode(state, claim) !== null,
  );
  const records = list<VolumeRecord>(state, volumeRecords).filter(({ serial }) => serial === 0);
  return [...claims.map((claim) => copySize(requestedSize(claim))), ...records.map(({ sizeBytes }) => sizeBytes)];
}

const isCreatingCopies = (state: State): boolean =>
  list<VolumeRecord>(state, volumeRecords).some(({ copies }) => copies.some(({ run }) => run === null));

function stepFor(state: State, claim: PersistentVolumeClaim, choice: Choice): Step {
  const { [replicationAnnotation]: _, ...others } = claim.metadata.annotations ?? {};
  const write = (next: PersistentVolumeClaim, annotations: Record<string, string>): Step['ops'] => [
    updateOp(storage.claims, claim, { ...next, metadata: { ...next.metadata, annotations } }),
  ];
  if (choice === 'local') return { ops: write(claim, others) };
  // A local claim's size is no limit, so its author has not chosen one. A compose file says whether it has.
  const grows = !isOfProject(claim) && !enforcesSizes(state, claim.metadata.namespace);
  const growing = { ...(grows && { [autoGrowAnnotation]: 'true' }), ...others };
  if (choice === 'replicated') {
    const message = `The claim names no class, and gets the class ${replicatedClassName}`;
    return { ops: write(asReplicatedClaim(claim), growing), notes: [noteOf(claim, 'Replicated', message)] };
  }
  // It is to grow once its owner has moved it.
  return {
    ops: write(claim, { ...growing, [replicationAnnotation]: choice.obstacle }),
    notes: [warningOf(claim, 'NotReplicated', `The claim stays local: ${choice.why}`)],
  };
}
