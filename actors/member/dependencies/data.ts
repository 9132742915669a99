// The volumes that would be lost, or take no writes, without one node.

import { at, listAt, numberAt, textAt } from '../../../cluster/objects/fields.ts';
import { dataAnnotation, singleCopyAnnotation } from '../../../cluster/objects/kinds/local-data.ts';
import { copiesAnnotation, minCopiesAnnotation } from '../../../cluster/objects/kinds/replicated-class.ts';
import {
  claimKey,
  claimNamesOf,
  isReservedFor,
  localVolumeOf,
  storage,
  classKey,
  volumeKey,
} from '../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolume, PersistentVolumeClaim, StorageClass } from '../../../cluster/objects/kinds/storage.ts';
import { workloads } from '../../../cluster/objects/kinds/workloads.ts';
import { isOfProject } from '../../../cluster/objects/records/projects/project-runs.ts';
import { controllerOf, resources } from '../../../cluster/objects/objects.ts';
import { volumeRecords } from '../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { VolumeRecord } from '../../../cluster/objects/records/volumes/replicated-volume.ts';
import { taskLabel } from '../../../cluster/objects/records/backups/volume-task.ts';
import type { Dependency } from '../../../cluster/protocol/dependencies.ts';
import { volumeText } from '../../../cluster/state/volumes/last-copies.ts';
import { homeOf } from '../../../cluster/state/mobility.ts';
import { get, list } from '../../../cluster/state/query.ts';
import { allVolumeHealth } from '../../../cluster/state/volumes/replicated-volumes.ts';
import type { VolumeHealth } from '../../../cluster/state/volumes/replicated-volumes.ts';
import type { State } from '../../../cluster/state/state.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import { needsAnnotation } from '../../../cluster/objects/kinds/needs.ts';
import { replicationFinder } from './own-claims.ts';
import { hasWitnessedPair, witnessesIn } from '../../../cluster/state/nodes/servers.ts';
import { hasExplicitMinimum } from '../../../cluster/state/volumes/min-copies.ts';
import { replicationAnnotation } from '../../../cluster/state/volumes/default-replication.ts';
import type { Obstacle } from '../../../cluster/state/volumes/default-replication.ts';
import { deletedVolumeNamed } from '../../../cluster/state/volumes/deleted-volumes.ts';

const replicasAdvice = `If its pod's replicas hold the same data, say how many must be ready, with a disruption budget or \`${needsAnnotation}\`.`;

export function localDataDependencies(state: State): Dependency[] {
  const replicationOf = replicationFinder(state);
  return list<PersistentVolume>(state, storage.volumes).flatMap((volume): Dependency | [] => {
    const { claimRef, persistentVolumeReclaimPolicy: policy } = volume.spec;
    const node = homeOf(volume) ?? hostOfPath(state, volume);
    if (node === null) return [];
    // An owner clears the reference in order to bind the data to another claim.
    const hasData = volume.metadata.annotations?.[dataAnnotation] === 'created';
    if (claimRef === undefined) return hasData ? retained(node, 'local-data', volume.metadata.name) : [];
    const { namespace = '', name = '' } = claimRef;
    const claim = get<PersistentVolumeClaim>(state, claimKey(namespace, name));
    if (claim === null || !isReservedFor(volume, claim))
      return policy === 'Retain' && !isSuperseded(volume, claim)
        ? retained(node, 'local-data', volume.metadata.name)
        : [];
    if (controllerOf(claim)?.kind === 'Pod' || claim.metadata.labels?.[taskLabel] !== undefined) return [];
    const isBuiltIn = localVolumeOf(volume) !== null;
    const replication = replicationOf(claim, node);
    const fix = isBuiltIn
      ? `Replicate it with \`shoal volume move ${name} -n ${namespace}\`.`
      : 'Copy its files to a claim of the class `replicated`.';
    return {
      node,
      kind: 'local-data',
      subject: `claim/${namespace}/${name}`,
      namespace,
      volume: { name: volume.metadata.name, copiesElsewhere: 0 },
      message: `The claim ${namespace}/${name} has its only copy on ${node}${causeOf(claim)}.`,
      fix: replication === 'presumed' ? `${fix} ${replicasAdvice}` : fix,
      isChosen: !isBuiltIn || replication !== 'none' || isLocalByChoice(state, claim),
      ...(replication === 'sufficient' && { hasReplicas: true }),
    };
  });
}

const obstacleTexts: Readonly<Record<Obstacle, string>> = {
  'no-nodes': "the nodes couldn't replicate it",
  'no-room': 'the disks had no room for its copies',
  'no-quota': 'a quota allowed no further replicated claim',
};

/** Why a claim that named no class was not replicated when it got its volume. */
function causeOf({ metadata }: PersistentVolumeClaim): string {
  const obstacle = metadata.annotations?.[replicationAnnotation] ?? '';
  return Object.hasOwn(obstacleTexts, obstacle) ? `, because ${obstacleTexts[obstacle as Obstacle]}` : '';
}

/** A host path names no node, so its files are where its pods run. One that several nodes use is taken to be shared. */
function hostOfPath(state: State, { spec: { hostPath, claimRef } }: PersistentVolume): string | null {
  if (hostPath === undefined || claimRef === undefined) return null;
  const { namespace = '', name = '' } = claimRef;
  const [node = null, other] = new Set(
    list<Pod>(state, resources.pods, namespace).flatMap(
      (pod) => (claimNamesOf(pod).includes(name) && pod.spec.nodeName) || [],
    ),
  );
  return other === undefined ? node : null;
}

/** A move or a restore keeps the claim and gives it another volume. A claim that was created again is younger. */
const isSuperseded = (volume: PersistentVolume, claim: PersistentVolumeClaim | null): boolean =>
  claim !== null && claim.metadata.creationTimestamp <= volume.metadata.creationTimestamp;

/** Whether its author named the class, as opposed to getting the default. */
function isLocalByChoice(state: State, claim: PersistentVolumeClaim): boolean {
  const { metadata } = claim;
  const stated = metadata.annotations?.[singleCopyAnnotation];
  if (stated !== undefined) return stated === 'true';
  // `shoal deploy` repeats whichever class the claim has got, and states a choice with the annotation.
  if (isOfProject(claim)) return false;
  if (metadata.managedFields?.some((entry) => at(entry, 'fieldsV1.f:spec.f:storageClassName') !== undefined))
    return true;
  // The replicas of a StatefulSet are presumed to copy their data themselves.
  const stem = metadata.name.replace(/-\d+$/, '');
  return list(state, workloads.statefulSets, metadata.namespace).some((set) =>
    listAt(set, 'spec.volumeClaimTemplates').some(
      (template) =>
        `${textAt(template, 'metadata.name')}-${set.metadata.name}` === stem &&
        (textAt(template, 'spec.storageClassName') !== '' || (numberAt(set, 'spec.replicas') ?? 1) > 1),
    ),
  );
}

export function replicaDependencies(state: State): Dependency[] {
  const ofRetained = list<VolumeRecord>(state, volumeRecords).flatMap((record) => {
    if (deletedVolumeNamed(state, record.metadata.name) !== null) return [];
    const [only, ...others] = record.retained?.filter(({ inSync }) => inSync) ?? [];
    return only === undefined || others.length > 0 ? [] : retained(only.node, 'last-copy', record.metadata.name);
  });
  const ofCopies = allVolumeHealth(state).flatMap((volume) => {
    // Nothing writes to a volume that a restore has replaced.
    const isReleased = get<PersistentVolume>(state, volumeKey(volume.name))?.status?.phase === 'Released';
    return ofReplicated(volume, loweringFix(state, volume)).filter(({ kind }) => kind !== 'min-copies' || !isReleased);
  });
  return [...ofCopies, ...ofRetained];
}

/** How to let the volume go on with one copy, if it has two servers and a witness and only its default is in the way. */
function loweringFix(state: State, { name, requiredCopies }: VolumeHealth): string | null {
  const volume = get<PersistentVolume>(state, volumeKey(name));
  if (volume === null || requiredCopies < 2 || !hasWitnessedPair(state)) return null;
  if (hasExplicitMinimum(volume, get<StorageClass>(state, classKey(volume.spec.storageClassName ?? '')))) return null;
  const witness = witnessesIn(state)[0]?.metadata.name;
  return `Let it go on with one copy with \`shoal role ${witness} witness --lower-min-copies\`.`;
}

function ofReplicated(volume: VolumeHealth, lowering: string | null): Dependency[] {
  const { name, claim, copies, wantedCopies, requiredCopies } = volume;
  const isChosen = lowering === null && wantedCopies <= requiredCopies;
  const hasNoGoodCopy = volume.goodCopies === 0 && copies.filter(({ current }) => current).length > 1;
  return copies.flatMap(({ node, current, state }): Dependency | [] => {
    const copiesElsewhere = volume.goodCopies - Number(state === 'InSync');
    const isLast = copiesElsewhere === 0;
    if (!current || (!isLast && (state !== 'InSync' || copiesElsewhere >= requiredCopies))) return [];
    const dependency: Dependency = {
      node,
      kind: isLast ? 'last-copy' : 'min-copies',
      subject: volumeText(volume).replace(' ', '/'),
      ...(claim !== null && { namespace: claim.slice(0, claim.indexOf('/')) }),
      volume: { name, copiesElsewhere },
      message: isLast
        ? `The ${volumeText(volume)} has its last good copy on ${node}.`
        : `The ${volumeText(volume)} needs ${requiredCopies} good copies for writes, and has ${copiesElsewhere} without ${node}.`,
      fix: isChosen
        ? `Give it a spare copy with \`kubectl annotate --overwrite pv ${name} ${copiesAnnotation}=3 ${minCopiesAnnotation}=2\`.`
        : copies.length < wantedCopies
          ? 'Add a node with room for another copy with `shoal add`.'
          : 'Wait until `shoal volume` shows its other copies in sync.',
      isChosen,
    };
    if (!isLast && lowering !== null) return { ...dependency, fix: lowering };
    if (!hasNoGoodCopy) return dependency;
    // Any of these copies may be the only one to recover, so each is still guarded like a last copy.
    return {
      ...dependency,
      message: `The ${volumeText(volume)} has no good copy at the moment, and may need the one on ${node} to recover.`,
      fix: 'See what is wrong with its copies with `shoal volume`.',
    };
  });
}

const retained = (node: string, kind: Dependency['kind'], name: string): Dependency => ({
  node,
  kind,
  subject: `volume/${name}`,
  volume: { name, copiesElsewhere: 0 },
  message: `The retained volume ${name}, which no claim uses, has its only copy on ${node}.`,
  fix: 'Bind a claim to it, so that it can be replicated or backed up, or delete it if you no longer need it.',
  isChosen: true,
});
