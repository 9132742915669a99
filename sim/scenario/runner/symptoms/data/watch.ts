// Checks that stored data stays readable across an upgrade or rollback. Every mount of persistent storage is assumed to
// hold files, and afterwards the workload or its replacement must find those files at the same path. A deleted claim is
// reported separately, as a `Setback`.

import { at, textAt } from '../../../../../cluster/objects/fields.ts';
import type { Container, PodSpec, Service } from '../../../../../cluster/objects/types.ts';
import type { ObjectInput } from '../../../../../sdk/client.ts';
import { asksForPods, containersOf, idOf, isKept, namespaceOf, ofKind } from '../../../file/surroundings/objects.ts';
import { ownsClaims, podSpecPathOf, templateOf, titleOf } from '../../../file/surroundings/objects.ts';
import { dataFinder } from '../../../file/surroundings/settings.ts';
import { causeAt, stepsOf } from '../../cause.ts';
import type { Cause } from '../../cause.ts';
import type { AnyCluster } from '../../any-cluster.ts';
import type { Report } from '../applications.ts';
import type { Causes } from '../causes.ts';
import { credentialLosses } from './credentials.ts';
import { isDatabase, lossAt, settingLosses } from './files.ts';
import type { Loss, Mark, Reader, Stores } from './files.ts';
import { mountsOf, volumeNamesOf } from './mounts.ts';
import type { Mount } from './mounts.ts';
import { claimIdsOf, containerSuccessorOf, successorOf } from './successors.ts';

export function watchData(cluster: AnyCluster, causes: Causes, report: Report): void {
  const installed = cluster.written;
  let previous = installed;
  cluster.events.on('released', (objects, verb) => {
    // Compare a rollback with the installed version: it must bring back the files from before the upgrade.
    for (const { subject, text, cause } of lostData(verb === 'rollback' ? installed : previous, objects)) {
      const found = { subject: titleOf(subject), object: idOf(subject), text, cause, atMs: cluster.nowMs() };
      const worse = cause.kind === 'workload-removed' ? -2 : -Number(cause.inDoubt === true);
      report({ ...found, kind: 'data', worse, ...(cause.field && { field: cause.field }) }, [
        causes.lastWrite(subject),
      ]);
    }
    previous = objects;
  });
}

export interface DataLoss {
  readonly subject: ObjectInput;
  /** The rest of a sentence that begins with the subject's kind and name. */
  readonly text: string;
  readonly cause: Cause;
}

interface Change {
  readonly deletedIds: ReadonlySet<string>;
  readonly stores: Stores;
  readonly dataBefore: ReturnType<typeof dataFinder>;
  readonly dataAfter: ReturnType<typeof dataFinder>;
}

export function lostData(before: readonly ObjectInput[], after: readonly ObjectInput[]): DataLoss[] {
  const old = new Map(before.map((each) => [idOf(each), each]));
  const current = new Map(after.map((each) => [idOf(each), each]));
  const deleted = before.filter((each) => !current.has(idOf(each)) && !isKept(each));
  const change = {
    deletedIds: new Set(deleted.map(idOf)),
    stores: storesOf(old, current),
    dataBefore: dataFinder(before),
    dataAfter: dataFinder(after),
  };
  const added = after.filter((each) => templateOf(each) && !old.has(idOf(each)));
  const services = ofKind<Service>([...before, ...after], 'Service');
  const inUse = new Set(after.flatMap(claimIdsOf));
  const files = before.flatMap((workload): DataLoss[] => {
    if (templateOf(workload) === undefined) return [];
    const same = current.get(idOf(workload));
    if (same !== undefined) return lossesOf(workload, same, change);
    if (isKept(workload) || ownsClaims(workload)) return [];
    const claims = claimIdsOf(workload).filter((id) => !change.deletedIds.has(id));
    const successor = successorOf(workload, added, services);
    const isTakenOver = successor !== undefined && claimIdsOf(successor).some((id) => claims.includes(id));
    // Nothing is lost if the remaining workloads still use all of the deleted workload's claims.
    if (claims.length > 0 && !isTakenOver && claims.every((id) => inUse.has(id))) return [];
    if (successor !== undefined) return lossesOf(workload, successor, change);
    const text = 'is deleted, and its data stays in claims that nothing uses';
    return claims.length > 0 ? [{ subject: workload, text, cause: causeAt('workload-removed', workload) }] : [];
  });
  return [...files, ...deleted.flatMap(lostResources)];
}

function storesOf(old: ReadonlyMap<string, ObjectInput>, current: ReadonlyMap<string, ObjectInput>): Stores {
  const usedBefore = new Set([...old.values()].flatMap(claimIdsOf));
  const isCopy = (id: string): boolean =>
    !old.has(id) && ['dataSource', 'dataSourceRef', 'volumeName'].some((field) => at(current.get(id), `spec.${field}`));
  return {
    holds: (store, marked) => store !== undefined && (store.id === marked.id || isCopy(store.id)),
    mayBeFilled(store) {
      if (store === undefined || store.type === 'claim-template' || usedBefore.has(store.id)) return false;
      return old.has(store.id) || !current.has(store.id);
    },
  };
}

function lossesOf(old: ObjectInput, workload: ObjectInput, change: Change): DataLoss[] {
  const { deletedIds, stores } = change;
  const oldSpec = templateOf(old)?.spec;
  const spec = templateOf(workload)?.spec;
  if (oldSpec === undefined || spec === undefined) return [];
  const isMarked = (mount: Mount): mount is Mark => {
    const { store, isReadOnly } = mount;
    return store !== undefined && !deletedIds.has(store.id) && !(isReadOnly && store.type === 'host');
  };
  const told = (loss: Loss, field: string, mark?: Mark): DataLoss => {
    const isRenamed = mark?.store.type === 'claim-template' && idOf(old) !== idOf(workload);
    const cause =
      isRenamed && loss.kind === 'volume-replaced'
        ? causeAt('workload-renamed', workload, ['metadata', 'name'])
        : causeAt(loss.kind, workload, stepsOf(`${podSpecPathOf(workload)}.${field}`));
    // Losing a DaemonSet's hostPath data may be harmless: node agents usually store little more than a log offset.
    const isAgentState = workload.kind === 'DaemonSet' && mark?.store.type === 'host';
    return {
      subject: workload,
      text: loss.text,
      cause: { ...cause, detail: loss.detail, inDoubt: loss.inDoubt || isAgentState },
    };
  };
  const readerOf = (owner: ObjectInput, ownSpec: PodSpec, container: Container): Reader => {
    const dataIn = owner === old ? change.dataBefore : change.dataAfter;
    return { spec: ownSpec, container, mounts: mountsOf(owner, container), dataOf: dataIn(namespaceOf(owner)) };
  };

  const followed = new Set<string>();
  const losses = runningIn(oldSpec).flatMap((oldContainer, position) => {
    const container = containerSuccessorOf(oldContainer, runningIn(oldSpec), runningIn(spec));
    const before = readerOf(old, oldSpec, oldContainer);
    const marks = before.mounts.filter(isMarked);
    if (container === undefined || marks.length === 0) return [];
    const after = readerOf(workload, spec, container);
    const list = spec.containers.includes(container) ? 'containers' : 'initContainers';
    const fieldOf = ({ kind, field }: Loss): string =>
      kind === 'volume-replaced' ? 'volumes' : `${list}[${spec[list]?.indexOf(container)}].${field}`;
    const atMounts = marks.flatMap((mark) => {
      followed.add(mark.volume);
      const loss = lossAt(mark, before, after, stores);
      if (loss === undefined) return [];
      // The loss may be harmless if a sidecar drops a volume that another container still mounts.
      const isHelper = position > 0 && !isDatabase(before) && isMountedByAnother(workload, container, mark);
      return told({ ...loss, inDoubt: loss.inDoubt || isHelper }, fieldOf(loss), mark);
    });
    if (atMounts.length > 0) return atMounts;
    const written = marks.find(({ isReadOnly }) => !isReadOnly);
    const inSettings = written
      ? [...settingLosses(marks, before, after, stores), ...credentialLosses(before, after)]
      : [];
    return inSettings.map((loss) => told(loss, fieldOf(loss), written));
  });

  // Compare the volumes that the container checks above didn't cover, pairing old and new volumes by name.
  const byName = (owner: ObjectInput, ownSpec: PodSpec): Reader => {
    const volumeMounts = volumeNamesOf(owner).map((name) => ({ name, mountPath: name }));
    return readerOf(owner, { ...ownSpec, volumes: [] }, { name: '', image: '', volumeMounts });
  };
  const [before, after] = [byName(old, oldSpec), byName(workload, spec)];
  const others = before.mounts.filter(isMarked).flatMap((mark) => {
    const isCompared =
      !followed.has(mark.volume) && mark.store.type !== 'host' && volumeNamesOf(workload).includes(mark.volume);
    const loss = isCompared ? lossAt(mark, before, after, stores) : undefined;
    const text = `starts with another volume ${mark.volume}: the data stays in ${mark.store.title}`;
    return loss === undefined || loss.kind === 'mount-read-only'
      ? []
      : told({ ...loss, kind: 'volume-replaced', text }, 'volumes', mark);
  });
  return [...losses, ...others];
}

const runningIn = (spec: PodSpec): Container[] => [
  ...spec.containers,
  ...(spec.initContainers ?? []).filter(({ restartPolicy }) => restartPolicy === 'Always'),
];

function isMountedByAnother(workload: ObjectInput, container: Container, { store }: Mark): boolean {
  const spec = templateOf(workload)?.spec;
  const isKeptBy = (each: Container): boolean => mountsOf(workload, each).some((mount) => mount.store?.id === store.id);
  return spec !== undefined && !isKeptBy(container) && containersOf(spec).some(isKeptBy);
}

/**
 * Deleting a CRD deletes all its custom resources. Whether an operator deletes a resource's volumes is up to the
 * operator.
 */
function lostResources(deleted: ObjectInput): DataLoss[] {
  if (deleted.kind === 'CustomResourceDefinition') {
    const text = `is deleted by the upgrade, and so is every ${textAt(deleted, 'spec.names.kind')} in the cluster`;
    return [{ subject: deleted, text, cause: causeAt('definition-deleted', deleted) }];
  }
  if (!asksForPods(deleted)) return [];
  const text = 'is deleted by the upgrade, and its operator may delete its pods and volumes';
  return [{ subject: deleted, text, cause: { ...causeAt('store-deleted', deleted), inDoubt: true } }];
}
