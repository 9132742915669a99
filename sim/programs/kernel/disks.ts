// Finds the volume behind each of a container's mounts, and decides what syncing it takes and what a failure leaves.

import { skipsDataJournal } from '../../../cluster/objects/kinds/replicated-class.ts';
import { storage } from '../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../cluster/objects/kinds/storage.ts';
import { volumeEngineLimits } from '../../../cluster/limits/volume-engine.ts';
import { objectKey } from '../../../cluster/ids.ts';
import { quantityValue } from '../../../cluster/objects/quantity.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import type { ContainerMount } from '../../../cluster/ports/containers.ts';
import { get } from '../../../cluster/state/query.ts';
import { recordOf } from '../../../cluster/state/volumes/replicated-volumes.ts';
import type { Machine } from '../../world/machine.ts';
import type { FileSystem } from '../../world/ports/replicated/file-system.ts';
import type { FileSystemModel } from './contents.ts';
import { writeProjectedFiles } from './projected-files.ts';
import type { ProjectedLayout } from './projected-files.ts';
import type { KernelWorld } from './surroundings.ts';
import { namesIn, plant, Volume } from './volume.ts';

/** A volume as one node has mounted it. */
export interface Disk {
  readonly volume: Volume;
  /** A pod's `fsGroup` doesn't change it. */
  readonly keepsOwners?: boolean;
  /** The faults of disks don't affect it. */
  readonly isInMemory?: boolean;
  /** Called before each use. It returns false once the mount has failed. */
  works(): boolean;
  /** Called after each change. */
  changed?(): void;
  /** What a sync has to wait for besides the node's own disk. */
  flush?(done: (isStored: boolean) => void): void;
}

export interface Mount {
  readonly disk: Disk;
  /** The names from the container's root to the mount, and from the volume's root to what is mounted. */
  readonly target: readonly string[];
  readonly inner: readonly string[];
  readonly isReadOnly: boolean;
  /** The mount that this one shows again, below the program's real folder. */
  readonly aliasOf?: Mount;
}

export interface Disks {
  mount(machine: Machine, pod: Pod, container: string, mount: ContainerMount, layout?: ProjectedLayout): Mount;
  /** A container's own writable layer. */
  newLayer(): Disk;
  /** Likewise one on the node's disk, which is the same for each start of that container. */
  keptLayer(machine: Machine, pod: Pod, container: string): Disk;
  /** What `hostPath` volumes show. */
  hostRoot(machine: Machine): Disk;
  /** Writes out all that the machine's page cache holds. */
  sync(machine: Machine): void;
  cutPower(machine: Machine): void;
}

interface Claimed {
  readonly claim: PersistentVolumeClaim;
  readonly volume: PersistentVolume;
}

/** Linux's defaults. */
const linuxWriteBack = { dataMs: 30_000, namesMs: 5_000 };
/** POSIX promises none, but what is unsynced takes memory. */
const posixWriteBack = { dataMs: 30_000, namesMs: 30_000 };
const noWriteBack = { dataMs: Infinity, namesMs: Infinity };

/** Of a node's own disk. */
export const writeBackOf = (model: FileSystemModel): typeof linuxWriteBack =>
  model === 'posix' ? posixWriteBack : linuxWriteBack;

export function createDisks(kernel: KernelWorld, epochMs: number): Disks {
  const { nowMs, randomFor, fileSystem: model, diskObserver: observer } = kernel;
  const usualWriteBack = writeBackOf(model);
  /** By the directory on the node. */
  const onNodes = new Map<Machine, Map<string, Disk>>();
  /** The volumes that follow their pods, and the nodes whose page cache holds their changes. */
  const remote = new Map<string, { readonly disk: Disk; readonly users: Set<Machine> }>();
  const replicated = new Map<
    string,
    { readonly disk: Disk; readonly fileSystem: FileSystem | undefined; readonly node: string }
  >();

  const plainDisk = (isDurable: boolean, keepsOwners = false): Disk => ({
    keepsOwners,
    volume: new Volume({
      nowMs,
      model,
      observer,
      capacityBytes: Infinity,
      writeBack: isDurable ? usualWriteBack : null,
    }),
    works: () => true,
  });

  function dropCache(volume: Volume, node: string, subject: string): void {
    const changes = volume.cutPower(randomFor(subject));
    if (changes.length > 0) observer?.lost?.({ cause: 'power cut', node, changes });
  }

  function onNode(machine: Machine, root: string): Disk {
    const disks = onNodes.get(machine) ?? new Map<string, Disk>();
    onNodes.set(machine, disks);
    const isLasting = (path: string): boolean => path === '/host' || path.startsWith('/layers/');
    for (const each of disks.keys()) if (!isLasting(each) && !machine.storage.files.has(each)) disks.delete(each);
    const isDurable = !root.startsWith('/memory/');
    const disk = disks.get(root) ?? { ...plainDisk(isDurable, root === '/host'), isInMemory: !isDurable };
    disks.set(root, disk);
    return disk;
  }

  /** The files of a ConfigMap, a Secret or a token, which follow what the kubelet writes. */
  function projected(machine: Machine, root: string, layout: ProjectedLayout): Disk {
    const { volume } = plainDisk(false);
    let shown: unknown;
    function works(): boolean {
      const files = machine.storage.projected.get(root);
      if (files === shown || files === undefined) return true;
      shown = files;
      writeProjectedFiles(volume, files, layout, epochMs + nowMs());
      return true;
    }
    return { volume, works, keepsOwners: true };
  }

  function onServer(machine: Machine, name: string): Disk {
    const found = remote.get(name) ?? { disk: plainDisk(true, name.startsWith('nfs ')), users: new Set() };
    remote.set(name, found);
    found.users.add(machine);
    return found.disk;
  }

  /** Syncs go through Shoal's simulated engine, so they wait and fail when its writes do. */
  function onReplicas(machine: Machine, name: string, attachment: string, claimed: Claimed | null): Disk {
    const capacityBytes = quantityValue(claimed?.volume.spec.capacity?.['storage'] ?? '') ?? Infinity;
    const fileSystem = machine.engine.mountedAt(`/replicated/${name}/${attachment}`);
    const before = replicated.get(name);
    if (before !== undefined && before.fileSystem === fileSystem) return before.disk;
    const volume = before?.disk.volume ?? new Volume({ nowMs, model, observer, capacityBytes, writeBack: noWriteBack });
    if (before?.fileSystem?.wasUnmounted === true) volume.store(volume.serial);
    if (before !== undefined) dropCache(volume, before.node, `${name} ${attachment}`);
    const mounted = recordOf(kernel.state(), name)?.attachment;
    const skipsJournal =
      mounted?.id === attachment ? mounted.skipsDataJournal : skipsDataJournal(claimed?.claim ?? null);
    volume.journalsData = model === 'ext4' && !kernel.lacksDataJournal && skipsJournal !== true;
    let isWriteBackDue = false;

    function writeBack(): void {
      const { serial } = volume;
      disk.flush?.((isStored) => {
        if (!isStored) return;
        volume.store(serial);
        isWriteBackDue = false;
        if (volume.serial > serial) disk.changed?.();
      });
    }

    const disk: Disk = {
      volume,
      works: () => replicated.get(name)?.disk === disk && fileSystem?.isWorking() === true,
      changed() {
        if (!isWriteBackDue) kernel.after(volumeEngineLimits.writeBackMs, writeBack);
        isWriteBackDue = true;
      },
      flush(done) {
        if (disk.works()) fileSystem?.commit(({ ok }) => done(ok && disk.works()));
        else done(false);
      },
    };
    replicated.set(name, { disk, fileSystem, node: machine.name });
    return disk;
  }

  function claimedVolume({ metadata, spec }: Pod, container: string, target: string): Claimed | null {
    const { volumeMounts = [] } =
      [...spec.containers, ...(spec.initContainers ?? [])].find(({ name }) => name === container) ?? {};
    const mount = volumeMounts.find(({ mountPath }) => namesIn(mountPath).join() === namesIn(target).join());
    const claimName = spec.volumes?.find(({ name }) => name === mount?.name)?.persistentVolumeClaim?.claimName;
    if (claimName === undefined) return null;
    const state = kernel.state();
    const claim = get<PersistentVolumeClaim>(state, objectKey(storage.claims, metadata.namespace ?? '', claimName));
    const volume = get<PersistentVolume>(state, objectKey(storage.volumes, '', claim?.spec.volumeName ?? ''));
    return claim && volume && { claim, volume };
  }

  /** Returns the disk, and how many names of the source lead to its root. */
  function locate(machine: Machine, source: string, claimed: Claimed | null, layout: ProjectedLayout): [Disk, number] {
    const names = namesIn(source);
    const rootAt = (depth: number): string => `/${names.slice(0, depth).join('/')}`;
    const [kind, second = '', third = '', fourth = ''] = names;
    if (kind === 'host' && second === 'replicated') return [onReplicas(machine, third, fourth, claimed), 4];
    if (kind === 'host' && claimed?.volume.spec.csi !== undefined) {
      const depth = names.findIndex((_, index) => machine.storage.files.has(rootAt(index + 1))) + 1;
      return [onServer(machine, `csi ${claimed.volume.metadata.uid}`), depth];
    }
    if (kind === 'nfs') return [onServer(machine, `nfs ${second}`), 2];
    if (kind === 'host') return [onNode(machine, '/host'), 1];
    if (kind === 'volumes') return [onNode(machine, rootAt(2)), 2];
    if (!machine.storage.projected.has(rootAt(3))) return [onNode(machine, rootAt(3)), 3];
    const hasSubPath = names.length > 3;
    return [projected(machine, rootAt(3), hasSubPath ? 'plain' : layout), 3];
  }

  return {
    mount(machine, pod, container, { source, target, readOnly }, layout = 'plain') {
      const [disk, depth] = locate(machine, source, claimedVolume(pod, container, target), layout);
      const inner = namesIn(source).slice(depth);
      disk.works();
      const isHostFile = source.startsWith('/host/') && machine.storage.files.get(source) === '';
      plant(disk.volume, inner, isHostFile ? new Uint8Array() : null, true);
      // The kubelet has made that folder long before.
      if (inner.length > 0) disk.volume.storeNames();
      return { disk, target: namesIn(target), inner, isReadOnly: readOnly };
    },
    newLayer: () => plainDisk(false),
    keptLayer: (machine, pod, container) => onNode(machine, `/layers/${pod.metadata.uid}/${container}`),
    hostRoot: (machine) => onNode(machine, '/host'),
    sync(machine) {
      const mounted = [...remote.values()].flatMap(({ disk, users }) => (users.has(machine) ? disk : []));
      for (const { volume } of [...(onNodes.get(machine)?.values() ?? []), ...mounted]) volume.store(volume.serial);
    },
    cutPower(machine) {
      const disks = onNodes.get(machine) ?? new Map<string, Disk>();
      for (const [root, { volume }] of disks) {
        if (root.startsWith('/memory/')) disks.delete(root);
        else dropCache(volume, machine.name, `${machine.name} ${root}`);
      }
      for (const [name, { disk, users }] of remote)
        if (users.delete(machine)) dropCache(disk.volume, machine.name, name);
    },
  };
}
