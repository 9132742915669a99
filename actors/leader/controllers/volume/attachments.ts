// Attaches CSI volumes to the nodes whose pods use them, and detaches them afterwards, by creating and deleting the
// VolumeAttachments that a driver's attacher acts on.
//
// A volume is never detached because time has passed: a lost node may still have it mounted, and a file system writes
// even after its pod was killed. The node must confirm that it has unstaged the volume, or an operator that the node is
// off. A detachment expects the version of the Node that it saw, so it can't overtake a report that the volume is in use.

import { deletion } from '../../../../cluster/api/verbs/deletion.ts';
import { sameContent } from '../../../../cluster/canonical.ts';
import { objectKey, peerId, splitKey } from '../../../../cluster/ids.ts';
import type { ObjectKey } from '../../../../cluster/ids.ts';
import { csiLimits } from '../../../../cluster/limits/csi.ts';
import { workloadLimits } from '../../../../cluster/limits/workloads.ts';
import type { Change, Op } from '../../../../cluster/objects/commands.ts';
import { isOutOfService, isReadyNode } from '../../../../cluster/objects/conditions.ts';
import {
  allowsManyNodes,
  attachmentKey,
  attachmentName,
  csiResources,
  csiVolumeOf,
  parseUniqueVolumeName,
  uniqueVolumeName,
} from '../../../../cluster/objects/kinds/csi.ts';
import type { CsiVolume, VolumeAttachment } from '../../../../cluster/objects/kinds/csi.ts';
import { isDeleting } from '../../../../cluster/objects/finalizers.ts';
import { createOp, newborn, resources, updateOp } from '../../../../cluster/objects/objects.ts';
import { isActive, isEnded } from '../../../../cluster/objects/kinds/pod-state.ts';
import { claimNamesOf, storage, volumeKey } from '../../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../../cluster/objects/kinds/storage.ts';
import type { Node, Pod } from '../../../../cluster/objects/types.ts';
import {
  attachmentsOfVolume,
  attachmentsOnNode,
  boundVolumesOf,
  needsAttachment,
} from '../../../../cluster/state/volumes/csi.ts';
import { get, list, podsOnNode } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { PeerServices } from '../../../core/services.ts';
import type { ControllerDefinition, Note, ReconcileContext, Reconciliation, Step } from '../controller.ts';
import { noteOf } from '../pod-creation.ts';
import { warningOf } from '../steps.ts';
import { annotated } from './binding.ts';

/** They say whom a volume was attached to, which is still needed once the Node is deleted or created again. */
const peerAnnotation = 'shoal.dev/peer-id',
  nodeUidAnnotation = 'shoal.dev/node-uid';

/** The controller of VolumeAttachments. Its keys are those of PersistentVolumes, which need not exist any more. */
export function createAttachmentController(services: Pick<PeerServices, 'liveness'>): ControllerDefinition {
  function hasLeft({ metadata }: VolumeAttachment): boolean {
    const peer = metadata.annotations?.[peerAnnotation];
    return peer === undefined || services.liveness(peerId(peer)).stranger === true;
  }
  return {
    name: 'attach-detach',
    component: 'attachdetach-controller',
    keysOf: affectedVolumes,
    allKeys,
    startsIdle: (state) => allKeys(state).length === 0,
    reconcile: (state, key, context) => reconcile(state, splitKey(key as ObjectKey).name, context, hasLeft),
  };
}

/** Attachments with other names were made by someone else, and are left alone. */
const isManaged = ({ metadata }: VolumeAttachment): boolean => /^csi-[0-9a-f]{64}$/.test(metadata.name);

const keysOfAttachments = (attachments: readonly VolumeAttachment[]): string[] =>
  attachments.filter(isManaged).map(({ spec }) => volumeKey(spec.source.persistentVolumeName ?? ''));

const keysOfVolumes = (volumes: readonly (PersistentVolume | null)[]): string[] =>
  volumes.flatMap((volume) => (volume === null || csiVolumeOf(volume) === null ? [] : volumeKey(volume.metadata.name)));

const allKeys = (state: State): string[] => [
  ...keysOfVolumes(list(state, storage.volumes)),
  ...keysOfAttachments(list(state, csiResources.attachments)),
];

function affectedVolumes(state: State, { type, key, object, previous }: Change): readonly string[] {
  const { resource, name } = splitKey(key);
  switch (resource) {
    case resources.pods: {
      const pod = object as Pod,
        { nodeName } = pod.spec;
      if (!nodeName || claimNamesOf(pod).length === 0) return [];
      const isOver = type === 'DELETED' || isEnded(pod);
      if (
        !isOver &&
        (previous as Pod | null)?.spec.nodeName === nodeName &&
        previous?.metadata.uid === pod.metadata.uid
      )
        return [];
      return [
        ...keysOfVolumes(boundVolumesOf(state, pod)),
        ...(isOver ? keysOfAttachments(attachmentsOnNode(state, nodeName)) : []),
      ];
    }
    case resources.nodes: {
      const waiting = type === 'ADDED' ? podsOnNode(state, name).flatMap((pod) => boundVolumesOf(state, pod)) : [];
      return [...keysOfAttachments(attachmentsOnNode(state, name)), ...keysOfVolumes(waiting)];
    }
    case storage.claims:
      return keysOfVolumes([get(state, volumeKey((object as PersistentVolumeClaim).spec.volumeName ?? ''))]);
    case storage.volumes:
      return keysOfVolumes([object as PersistentVolume]);
    case csiResources.attachments:
      return keysOfAttachments([object as VolumeAttachment]);
    case csiResources.drivers:
      return allKeys(state);
    default:
      return [];
  }
}

function reconcile(
  state: State,
  name: string,
  context: ReconcileContext,
  hasLeft: (attachment: VolumeAttachment) => boolean,
): Reconciliation {
  const steps: Step[] = [];
  let awaitsRemoval = false;
  for (const attachment of attachmentsOfVolume(state, name).filter((each) => isManaged(each) && !isDeleting(each))) {
    const node = nodeNamed(state, attachment.spec.nodeName),
      use = useOf(state, attachment);
    if (use !== null) {
      if (node !== null) steps.push(...keep(attachment, node, use));
    } else if (mayDetach(attachment, node, hasLeft)) steps.push({ ops: detachOps(attachment, node, context) });
    else awaitsRemoval ||= node === null;
  }
  const volume = get<PersistentVolume>(state, volumeKey(name));
  const { steps: created = [], notes = [] } = volume === null ? {} : attach(state, volume, context);
  return {
    steps: [...steps, ...created].slice(0, workloadLimits.writesPerRoundMax),
    notes,
    ...(awaitsRemoval && { requeueAfterMs: csiLimits.detachRecheckMs }),
  };
}

const nodeNamed = (state: State, name: string): Node | null => get<Node>(state, objectKey(resources.nodes, '', name));

interface Use {
  readonly volume: CsiVolume;
  readonly pods: readonly Pod[];
}

/** The pods on its node that need the attachment, through any PersistentVolume with its handle. Null if there are none. */
function useOf(state: State, { metadata, spec: { nodeName } }: VolumeAttachment): Use | null {
  const uses = podsOnNode(state, nodeName)
    .filter((pod) => !isEnded(pod))
    .flatMap((pod) =>
      boundVolumesOf(state, pod)
        .flatMap((each) => csiVolumeOf(each) ?? [])
        .filter((volume) => attachmentName(volume, nodeName) === metadata.name)
        .map((volume) => ({ volume, pod })),
    );
  return uses[0] === undefined ? null : { volume: uses[0].volume, pods: uses.map(({ pod }) => pod) };
}

function isNameOf({ metadata, spec }: VolumeAttachment, uniqueName: string): boolean {
  const volume = parseUniqueVolumeName(uniqueName);
  return volume !== null && attachmentName(volume, spec.nodeName) === metadata.name;
}

function mayDetach(
  attachment: VolumeAttachment,
  node: Node | null,
  hasLeft: (attachment: VolumeAttachment) => boolean,
): boolean {
  // `kubectl delete node` stops nothing on the machine.
  if (node === null) return hasLeft(attachment);
  if (isOutOfService(node)) return true;
  const inUse = node.status?.volumesInUse;
  if (inUse !== undefined) return !inUse.some((name) => isNameOf(attachment, name));
  // A Node that was created again has lost its list, until its peer writes it.
  return attachment.metadata.annotations?.[nodeUidAnnotation] === node.metadata.uid || hasLeft(attachment);
}

function detachOps(attachment: VolumeAttachment, node: Node | null, { nowWallMs }: ReconcileContext): Op[] {
  const removal = deletion(csiResources.attachments, attachment, { nowWallMs });
  const attached = (node?.status?.volumesAttached ?? []).filter(({ name }) => !isNameOf(attachment, name));
  return [
    ...(removal === null ? [] : [removal]),
    ...(node === null ? [] : [updateOp(resources.nodes, node, withAttached(node, attached))]),
  ];
}

function withAttached(node: Node, attached: NonNullable<NonNullable<Node['status']>['volumesAttached']>): Node {
  const { volumesAttached: _, ...status } = node.status ?? {};
  return { ...node, status: { ...status, ...(attached.length > 0 && { volumesAttached: attached }) } };
}

function holderOf({ metadata: { uid, annotations } }: Node): Record<string, string> {
  const peer = annotations?.[peerAnnotation];
  return { [nodeUidAnnotation]: uid, ...(peer !== undefined && { [peerAnnotation]: peer }) };
}

/** Keeps the Node's `volumesAttached` and the attachment's annotations current. */
function keep(attachment: VolumeAttachment, node: Node, { volume, pods }: Use): Step[] {
  const held = annotated(attachment, holderOf(node));
  if (node.status?.volumesInUse !== undefined && !sameContent(held, attachment)) {
    return [{ ops: [updateOp(csiResources.attachments, attachment, held)] }];
  }
  const name = uniqueVolumeName(volume),
    attached = node.status?.volumesAttached ?? [];
  if (attachment.status?.attached !== true || attached.some((each) => each.name === name)) return [];
  const message = `AttachVolume.Attach succeeded for volume "${attachment.spec.source.persistentVolumeName}"`;
  return [
    {
      ops: [updateOp(resources.nodes, node, withAttached(node, [...attached, { name, devicePath: '' }]))],
      notes: pods.map((pod) => noteOf(pod, 'SuccessfulAttachVolume', message)),
    },
  ];
}

/** Creates the attachments that are missing, and tells the pods why one has to wait. */
function attach(
  state: State,
  persistent: PersistentVolume,
  { newUid, nowWallMs }: ReconcileContext,
): Partial<Reconciliation> {
  const volume = csiVolumeOf(persistent),
    { name } = persistent.metadata;
  if (volume === null || !needsAttachment(state, volume.driver)) return {};
  const steps: Step[] = [],
    notes: Note[] = [];
  const holders = new Set(
    attachmentsOfVolume(state, name)
      .filter(isManaged)
      .map(({ spec }) => spec.nodeName),
  );
  for (const pod of podsWaitingFor(state, persistent)) {
    const nodeName = pod.spec.nodeName ?? '',
      node = nodeNamed(state, nodeName),
      [holder] = holders;
    const existing = get<VolumeAttachment>(state, attachmentKey(volume, nodeName)),
      error = existing?.status?.attachError?.message;
    if (error !== undefined)
      notes.push(warningOf(pod, 'FailedAttachVolume', `AttachVolume.Attach failed for volume "${name}" : ${error}`));
    if (existing !== null || node === null || holders.has(nodeName) || isOutOfService(node)) continue;
    if (holder !== undefined && !allowsManyNodes(persistent)) {
      notes.push(
        warningOf(pod, 'FailedAttachVolume', `Multi-Attach error for volume "${name}" ${whyHeld(state, holder)}`),
      );
      continue;
    }
    holders.add(nodeName);
    const attachment = {
      apiVersion: 'storage.k8s.io/v1',
      kind: 'VolumeAttachment',
      metadata: { name: attachmentName(volume, nodeName), annotations: holderOf(node) },
      spec: { attacher: volume.driver, nodeName, source: { persistentVolumeName: name } },
      status: { attached: false },
    };
    steps.push({ ops: [createOp(csiResources.attachments, newborn(attachment, { uid: newUid(), nowWallMs }))] });
  }
  return { steps, notes };
}

function podsWaitingFor(state: State, volume: PersistentVolume): Pod[] {
  const { namespace, name = '' } = volume.spec.claimRef ?? {};
  return namespace === undefined
    ? []
    : list<Pod>(state, resources.pods, namespace).filter(
        (pod) =>
          pod.spec.nodeName &&
          isActive(pod) &&
          claimNamesOf(pod).includes(name) &&
          boundVolumesOf(state, pod).includes(volume),
      );
}

function whyHeld(state: State, holder: string): string {
  const node = nodeNamed(state, holder),
    held = `Volume is already exclusively attached to node ${holder} and can't be attached to another`;
  if (node === null) return `${held}. If that machine is off for good, run \`shoal leave ${holder}\``;
  return isReadyNode(node)
    ? held
    : `${held}. If that node is powered off, run \`kubectl taint node ${holder} node.kubernetes.io/out-of-service:NoExecute\``;
}
