// The engine of replicated volumes on a simulated node. What it runs outlives the peer, but not a power cut.

import { assert } from '../../../../cluster/assert.ts';
import type { VolumeUse } from '../../../../cluster/objects/records/volumes/volume-use.ts';
import type { HostEvent } from '../../../../cluster/ports/host.ts';
import type {
  DeviceCall,
  ReplicatedStoragePort,
  StorageCall,
  StorageReply,
  StorageResult,
  StorageStatus,
  StoreCall,
} from '../../../../cluster/ports/replicated-storage.ts';
import { startFront, startWriter } from './device.ts';
import type { Front, Writer } from './device.ts';
import { createFileSystem } from './file-system.ts';
import type { DiskWitness, FileSystem } from './file-system.ts';
import type { StorageFabric, StorageHost } from './network.ts';
import { blockBytes, cutPower, flushFile, newCopyFile, takenBytes } from './store.ts';
import type { CopyFile, Store } from './store.ts';
import { sealTable } from './table.ts';
import { transfer } from './transfers.ts';

export interface SimEngine extends StorageHost {
  /** The port for a new run of the peer. */
  open(deliver: (event: HostEvent<'replicatedStorage'>) => void): ReplicatedStoragePort;
  /** By `volume/copy`. */
  readonly files: Map<string, CopyFile>;
  isInstalled: boolean;
  diskBytes: number;
  /** What everything but the copies takes of the disk. */
  otherBytes(): number;
  /** What can be written without erasing anything. Negative if too much has been. */
  freeBytes(): number;
  /** The deleted data that the peer counts as free. */
  erasableBytes: number;
  canWriteThrough: boolean;
  /** Why its kernel can't grow a mounted file system. */
  growthRefusal: string | null;
  /** Why this engine's fronts should not write through, as with the FUSE front of release 0.6.0. */
  frontProblem: string | null;
  runsOldQemu: boolean;
  /** How long a store takes to move on to a new epoch. */
  fenceMs: number;
  /** How long an unmount takes before its last writes. */
  unmountMs: number;
  /** What its measurements find. By default they vary, so that a run has attachments of both write modes. */
  flushUs: number;
  roundTripUs(): number;
  /** Of every file system that is mounted here. */
  use: VolumeUse;
  statusOf(volume: string): StorageStatus;
  /** A pod has been given this directory. */
  given(path: string, pod: string): void;
  /** The file system that is mounted there. */
  mountedAt(path: string): FileSystem | undefined;
  /** Reads the volume, if it is mounted here. Null is an I/O error. */
  read(volume: string, done: (blocks: readonly number[] | null) => void): void;
  /** Kills that process of one volume, or of all. */
  kill(part: 'store' | 'writer' | 'front', volume?: string): void;
  /** Each writer dies in the middle of its next write. */
  tearWrites(): void;
  /** Damages the file systems that are mounted here, which notice at once. */
  damage(how: 'slightly' | 'badly'): void;
  /** The request that has waited longest, if a pod runs on this attachment. */
  oldestRequest(volume: string, attachment: string): object | undefined;
  /** The volumes that have a process here. */
  volumes(): readonly string[];
  /** Ends the stores in good order, as a shutdown does before the power goes. */
  sealStores(): void;
  powerOff(): void;
}

export interface EngineOptions {
  readonly name: string;
  readonly fabric: StorageFabric;
  hostIP(): string;
  runs(pod: string): boolean;
  /** The time until a program's next writes, or null if programs don't write any more. */
  pauseMs(): number | null;
  /** Whether the programs on new mounts also write files that they never sync. */
  hasUnsyncedFiles(): boolean;
  witness(volume: string, attachment: string): DiskWitness;
  deletes(volume: string, copy: string, file: CopyFile): void;
}

interface Device {
  readonly front: Front;
  readonly fileSystem: FileSystem;
  readonly pods: Set<string>;
  readonly canGrow: boolean;
  readonly writeThroughProblem: string | null;
}
type Reply = (reply: StorageReply) => void;

const ok: StorageReply = { ok: true };
const failure = (message: string): StorageReply => ({ ok: false, message });
const latencyMs = 2;
const readOnly = 'its file system has become read-only after an error';

export function createSimEngine(options: EngineOptions): SimEngine {
  const { name, fabric } = options;
  const files = new Map<string, CopyFile>(),
    stores = new Map<string, Store>();
  const writers = new Map<string, Writer>(),
    devices = new Map<string, Device>();
  let boots = 0,
    changed: (volume: string) => void = () => {};

  const freeBytes = (): number =>
    engine.diskBytes - engine.otherBytes() - [...files.values()].reduce((sum, file) => sum + takenBytes(file), 0);

  function perform(call: StorageCall, reply: Reply): void {
    if (call.call === 'list') return reply({ ok: true, volumes: engine.volumes() });
    if (call.call === 'status') return reply({ ok: true, status: statusOf(call.volume) });
    if (call.call === 'list-copies') return reply({ ok: true, files: listCopies() });
    if (call.call === 'measure') return reply(measure(call.volume));
    if (!engine.isInstalled && call.call !== 'greet' && call.call !== 'time-round-trip')
      return reply(failure('qemu-storage-daemon is not installed'));
    switch (call.call) {
      case 'capacity':
        return reply({
          ok: true,
          freeBytes: Math.max(0, freeBytes() + engine.erasableBytes),
          flushUs: engine.flushUs,
          ...(engine.runsOldQemu && { runsOldQemu: true }),
        });
      case 'time-round-trip':
        return reply({ ok: true, roundTripUs: call.addresses.length === 0 ? 0 : engine.roundTripUs() });
      case 'open-store':
      case 'serve':
      case 'reserve':
      case 'mark':
      case 'unmark':
      case 'close-store':
      case 'delete-copy':
        return reply(storeCall(call.volume, call));
      case 'publish':
      case 'resync':
      case 'compare':
      case 'vote':
      case 'save-blocks':
      case 'scan':
      case 'refresh-table':
      case 'probe':
      case 'greet':
        return transfer({ fabric, host: engine, volume: call.volume, reply }, call);
      case 'start-writer':
      case 'stop-writer':
        stopWriter(call.volume);
        if (call.call === 'start-writer') writers.set(call.volume, startWriter(fabric, engine, call.volume, call));
        devices.get(call.volume)?.front.reconnect();
        return reply(ok);
      case 'grow':
        return grow(call.volume, call.sizeBytes, reply);
      default:
        return deviceCall(call.volume, call, reply);
    }
  }

  function listCopies(): NonNullable<StorageResult['files']> {
    return [...files.keys()].sort().map((path) => {
      const [volume = '', id = ''] = path.split('/');
      return { volume, id, sizeBytes: files.get(path)?.sizeBytes ?? 0, writtenAtMs: 0 };
    });
  }

  const measure = (volume: string): StorageReply =>
    devices.get(volume)?.front.path ? { ok: true, use: engine.use } : failure('it is not mounted');

  function statusOf(volume: string): StorageStatus {
    const store = stores.get(volume),
      front = devices.get(volume)?.front;
    const writer = writers.get(volume);
    const frontProblem = devices.get(volume)?.writeThroughProblem;
    return {
      store:
        store === undefined
          ? null
          : {
              copy: store.copy,
              run: store.run,
              address: { host: store.host, port: store.port },
              export: store.export,
              marks: Object.fromEntries([...store.marks].map(([mark, blocks]) => [mark, blocks.size * blockBytes])),
              lastSerial: store.file.lastSerial,
              tick: store.tick,
              hasMoved: store.host !== options.hostIP(),
              progress: store.survey ? [{ target: null, percent: store.survey.percent }] : [],
              ...(store.hasReadError === true && { hasReadError: true }),
              ...(store.writeThroughProblem && { writeThroughProblem: store.writeThroughProblem }),
            },
      writer: writer === undefined ? null : { ...writer.status(), syncsNeedlessly: front?.syncingWriter === writer },
      front:
        front === undefined
          ? null
          : {
              attachment: front.attachment,
              path: front.path,
              failure: front.failure,
              isDamaged: front.failure === readOnly,
              skipsFlushes: front.skipsFlushes,
              readsLocally: true,
              ...(front.path !== null && { use: engine.use }),
              ...(frontProblem && { writeThroughProblem: frontProblem }),
            },
    };
  }

  function storeCall(volume: string, call: StoreCall): StorageReply {
    const store = stores.get(volume);
    if (call.call === 'open-store')
      return store?.copy === call.copy && store.host === options.hostIP() ? ok : openStore(volume, call);
    if (call.call === 'close-store' || call.call === 'delete-copy') {
      if (call.call === 'close-store' || store?.copy === call.copy) stores.delete(volume);
      const path = call.call === 'delete-copy' ? `${volume}/${call.copy}` : '';
      const file = files.get(path);
      if (call.call === 'delete-copy' && file !== undefined && files.delete(path))
        options.deletes(volume, call.copy, file);
      return ok;
    }
    if (store === undefined || engine.faults.paused > 0) return failure('the store does not answer');
    if (call.call === 'serve') {
      if (call.sizeBytes - takenBytes(store.file) > freeBytes()) return failure('no space left on device');
      store.file.sizeBytes = Math.max(store.file.sizeBytes, call.sizeBytes);
      if (store.export === call.export) return ok;
      const offersWriteThrough = call.writeThrough === true && engine.canWriteThrough;
      const isRefused = call.writeThrough === true && !offersWriteThrough;
      if (offersWriteThrough) flushFile(store.file);
      Object.assign(store, {
        export: call.export,
        key: call.key,
        offersWriteThrough,
        writeThroughProblem: isRefused ? "QEMU can't sync each write" : null,
        published: null,
        survey: null,
        tick: store.file.tick,
      });
    } else if (call.call === 'reserve') {
      store.file.reservedBytes = 0;
      if (call.sizeBytes - store.file.sizeBytes > freeBytes()) return failure('no space left on device');
      store.file.reservedBytes = call.sizeBytes;
    } else if (call.call === 'unmark') {
      for (const mark of call.marks) store.marks.delete(mark);
    } else if (!store.marks.has(call.mark)) {
      store.file.lastSerial = call.serial ?? store.file.lastSerial;
      store.marks.set(call.mark, new Set());
    }
    return ok;
  }

  function openStore(
    volume: string,
    { copy, sizeBytes, create, takenFrom }: StoreCall & { readonly call: 'open-store' },
  ): StorageReply {
    const path = `${volume}/${copy}`;
    const taken = takenFrom === undefined || files.has(path) ? undefined : files.get(`${takenFrom}/${copy}`);
    if (taken !== undefined) {
      files.delete(`${takenFrom}/${copy}`);
      files.set(path, taken);
    }
    if (!files.has(path) && !create)
      return { ok: false, reason: 'missing', message: `the file of copy ${copy} is missing` };
    if (!files.has(path) && sizeBytes > freeBytes()) return failure('no space left on device');
    const file = files.get(path) ?? newCopyFile(sizeBytes);
    files.set(path, file);
    // A restarted store gets its old port, so that only its name and key keep an old writer out.
    stores.set(volume, {
      copy,
      file,
      run: fabric.random.u32().toString(16),
      host: options.hostIP(),
      port: 10_809,
      tick: file.tick,
      export: null,
      key: '',
      offersWriteThrough: false,
      marks: new Map(),
      published: null,
      ...(file.table?.sealed && { table: structuredClone(file.table.sealed) }),
    });
    file.table &&= { id: file.table.id, rows: file.table.rows };
    return ok;
  }

  function stopWriter(volume: string): void {
    writers.get(volume)?.kill();
    writers.delete(volume);
  }

  function deviceCall(volume: string, call: Exclude<DeviceCall, { call: 'grow' }>, reply: Reply): void {
    const device = devices.get(volume),
      writer = writers.get(volume);
    if (call.call === 'flush' || call.call === 'tick') {
      if (writer?.epoch !== call.epoch) return reply(failure('the writer is gone'));
      if (call.call === 'tick') return writer.tick((isStored) => reply(isStored ? ok : failure('the tick has failed')));
      if (fabric.random.chance(1, 4)) return reply({ ok: false, reason: 'busy', message: 'the device is never idle' });
      return writer.drain((isFlushed) => reply(isFlushed ? ok : failure('the writer has failed')));
    }
    if (call.call === 'start-front') {
      if (device !== undefined)
        return reply(device.front.attachment === call.attachment ? ok : failure('another front runs'));
      if (writer !== undefined) devices.set(volume, newDevice(volume, call));
      return reply(writer === undefined ? failure('there is no writer') : ok);
    }
    if (device === undefined)
      return reply(call.call === 'detach' || call.call === 'sync' ? ok : failure('there is no front'));
    const { front, fileSystem } = device;
    if (call.call === 'restore-barriers') {
      if (writer !== undefined && front.skipsFlushes)
        Object.assign(front, { skipsFlushes: false, syncingWriter: writer });
      return reply(writer === undefined ? failure('there is no writer') : ok);
    }
    if (call.call === 'format') return fileSystem.format(reply);
    if (call.call === 'mount' && call.check !== undefined) {
      if (fabric.damaged.get(volume) === 'badly' && call.check.repair === null)
        return reply({ ok: false, reason: 'damaged', message: 'its file system has damage that needs a repair' });
      fabric.damaged.delete(volume);
    }
    if (call.call === 'mount') return fileSystem.mount(`/replicated/${volume}/${front.attachment}`, reply);
    if (call.call === 'sync') return fileSystem.sync(reply);
    const remove = (result: StorageReply): void => {
      if (result.ok && devices.get(volume) === device) devices.delete(volume);
      front.fail('the device was removed');
      reply(result);
    };
    const isClean = (): boolean => writer === writers.get(volume) && writer?.status().failedNodes.length === 0;
    const unmount = (): void =>
      fileSystem.sync((result) => {
        fileSystem.wasUnmounted = result.ok;
        remove(result.ok && writer && isClean() ? { ok: true, cleanEpoch: writer.epoch } : result);
      });
    if (call.force) remove(ok);
    else if (engine.unmountMs > 0) fabric.later(engine.unmountMs, unmount);
    else unmount();
  }

  function grow(volume: string, sizeBytes: number, reply: Reply): void {
    const device = devices.get(volume);
    const writer = writers.get(volume);
    if (!device?.front.path || writer === undefined) return reply(failure('it is not mounted, or has no writer'));
    const refusal = device.canGrow ? engine.growthRefusal : 'it was mounted without the device mapper';
    if (refusal !== null) return reply({ ok: false, reason: 'refused', message: refusal });
    const sizes = writer.nodes.flatMap((node) => fabric.host(node)?.stores.get(volume)?.file.sizeBytes ?? []);
    assert(
      sizes.every((bytes) => bytes >= sizeBytes),
      'a file system must not outgrow a copy that takes its writes',
    );
    device.fileSystem.sync(reply);
  }

  function newDevice(
    volume: string,
    { attachment, writeThrough = false, canGrow = false }: DeviceCall & { readonly call: 'start-front' },
  ): Device {
    const front = startFront(attachment, writeThrough, () => writers.get(volume) ?? null),
      pods = new Set<string>();
    const program = {
      isRunning: () => [...pods].some(options.runs),
      pauseMs: options.pauseMs,
      hasUnsyncedFiles: options.hasUnsyncedFiles(),
    };
    return {
      front,
      pods,
      canGrow,
      writeThroughProblem: writeThrough ? engine.frontProblem : null,
      fileSystem: createFileSystem(fabric, front, options.witness(volume, attachment), program),
    };
  }

  const engine: SimEngine = {
    name,
    files,
    stores,
    statusOf,
    hostIP: options.hostIP,
    faults: { 'bad-disk': 0, 'slow-disk': 0, paused: 0, isolated: 0 },
    hashMs: 0,
    hasRoomToSave: () => freeBytes() >= blockBytes,
    isInstalled: true,
    use: { usedBytes: 2 ** 20, availableBytes: 2 ** 29, inodesUsed: 12, inodesFree: 65_524 },
    diskBytes: 2 ** 44,
    otherBytes: () => 0,
    freeBytes,
    erasableBytes: 0,
    canWriteThrough: true,
    growthRefusal: null,
    frontProblem: null,
    runsOldQemu: false,
    flushUs: 7_000,
    fenceMs: latencyMs,
    unmountMs: 0,
    roundTripUs() {
      // Half of them are too short for write-through, and the others long enough, at every feature level.
      const us = fabric.random.between(500, 1_500);
      return us < 1_000 ? Math.floor(us / 2) : us + 6_000;
    },
    open(deliver) {
      changed = (volume) => deliver({ type: 'host', port: 'replicatedStorage', event: { changed: volume } });
      return {
        call(op, call) {
          const boot = boots;
          const reply: Reply = (event) =>
            fabric.later(latencyMs, () => deliver({ type: 'host', port: 'replicatedStorage', op, event }));
          fabric.later(call.call === 'serve' ? engine.fenceMs : latencyMs, () =>
            boot === boots ? perform(call, reply) : reply(failure('the engine was reset')),
          );
        },
      };
    },
    given(path, pod) {
      for (const { front, pods } of devices.values()) if (front.path === path) pods.add(pod);
    },
    mountedAt: (path) => [...devices.values()].find(({ front }) => front.path === path)?.fileSystem,
    read: (volume, done) => devices.get(volume)?.front.submit({ type: 'read', whole: true }, done),
    kill(part, only) {
      for (const volume of engine.volumes().filter((each) => each === (only ?? each))) {
        if (part === 'store') stores.delete(volume);
        else if (part === 'writer') stopWriter(volume);
        else devices.get(volume)?.front.fail('its front has died');
        fabric.later(latencyMs, () => changed(volume));
      }
    },
    tearWrites() {
      for (const [volume, writer] of writers) writer.tear(() => engine.kill('writer', volume));
    },
    damage(how) {
      for (const [volume, { front }] of devices) {
        if (front.path === null) continue;
        fabric.damaged.set(volume, how);
        front.fail(readOnly);
      }
    },
    oldestRequest(volume, attachment) {
      const device = devices.get(volume);
      const isUsed = device?.front.attachment === attachment && [...device.pods].some(options.runs);
      return isUsed ? device.front.oldestRequest() : undefined;
    },
    volumes: () => [...new Set([...stores.keys(), ...writers.keys(), ...devices.keys()])].sort(),
    sealStores() {
      if (engine.faults['bad-disk'] + engine.faults.paused === 0 && engine.hasRoomToSave()) stores.forEach(sealTable);
      engine.kill('store');
    },
    powerOff() {
      boots += 1;
      for (const part of ['store', 'writer', 'front'] as const) engine.kill(part);
      devices.clear();
      for (const file of files.values()) cutPower(file, fabric.random);
    },
  };
  return engine;
}
