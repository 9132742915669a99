// The volumes port on a simulated node. Its storage outlives the peer; a reboot empties what is kept in memory.

import { unreachable } from '../../../cluster/assert.ts';
import { descendingPathErrors, pathSegments } from '../../../cluster/objects/volumes.ts';
import type { HostEvent } from '../../../cluster/ports/host.ts';
import type { SetUpCall, VolumeCall, VolumeFile, VolumeReply, VolumesPort } from '../../../cluster/ports/volumes.ts';
import type { Random } from '../../../cluster/random.ts';

export interface VolumeFaults {
  /** Calls in 1,000 that fail. Half of the failures come after the call took effect. */
  readonly failure: number;
  /** Added to every call. */
  readonly delayMs: number;
}

export interface SimStorageOptions {
  readonly schedule: (ms: number, work: () => void) => void;
  readonly random: Random;
  readonly faults: () => VolumeFaults;
  readonly writesEtcFiles?: boolean;
  /** Told of each call as it takes effect. */
  readonly observe?: (call: VolumeCall) => void;
}

export interface SimStorage {
  /** The port for a new run of the peer. Unfinished calls of the previous run are dropped. */
  open(deliver: (event: HostEvent<'volumes'>) => void): VolumesPort;
  /** The contents of every file by its path, and null for every directory. */
  readonly files: Map<string, string | null>;
  /** The exact bytes of the files of ConfigMaps, Secrets and tokens, by their volume's path and then by their own. */
  readonly projected: ReadonlyMap<string, ReadonlyMap<string, ProjectedFile>>;
  pods(): readonly string[];
  powerOff(): void;
  /**
   * The NFS server stops answering, which blocks the calls of each pod that mounts it. Returns a function that ends
   * this.
   */
  hang(): () => void;
}

export interface ProjectedFile {
  readonly data: Buffer;
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
}

const latencyMs = 2;

export function projectedFile(
  { data, encoding, mode, owner = 0, group = 0 }: VolumeFile,
  fsGroup: number | undefined,
): ProjectedFile {
  return {
    data: Buffer.from(data, encoding),
    mode: fsGroup === undefined ? mode : mode | 0o440,
    uid: owner,
    gid: fsGroup ?? group,
  };
}

export function createSimStorage({ schedule, random, faults, observe, writesEtcFiles }: SimStorageOptions): SimStorage {
  const files = new Map<string, string | null>();
  const projected = new Map<string, ReadonlyMap<string, ProjectedFile>>();
  const pods = new Set<string>();
  /** The handles of deleted data that may be erased. */
  const marked = new Set<string>();
  let runs = 0,
    hangs = 0;
  const blocked: { readonly pod: string; finish(): void }[] = [];

  const within = (root: string): string[] => [...files.keys()].filter((path) => `${path}/`.startsWith(`${root}/`));
  const bytesIn = (root: string): number => within(root).reduce((sum, path) => sum + (files.get(path)?.length ?? 0), 0);

  function remove(...roots: string[]): VolumeReply {
    for (const path of roots.flatMap(within)) {
      files.delete(path);
      projected.delete(path);
    }
    return { ok: true };
  }

  function ensure(path: string, contents: string | null = null): VolumeReply {
    if (!files.has(path)) files.set(path, contents);
    return { ok: true, path };
  }

  function setUp({ pod, name, source, fsGroup }: SetUpCall): VolumeReply {
    if (source.kind === 'local') {
      const path = `/volumes/${source.handle}`;
      marked.delete(source.handle);
      if (source.mustExist !== true || files.has(path)) return ensure(path);
      return { ok: false, message: `the volume's data is missing: there is no directory ${path}` };
    }
    if (source.kind === 'nfs') return ensure(`/nfs/${source.server}${source.path}`);
    if (source.kind === 'replicated' || source.kind === 'csi')
      return { ok: false, message: `a ${source.kind} volume is set up through its mount` };
    // A simulated host has whatever path a pod expects.
    if (source.kind === 'host') return ensure(`/host${source.path}`, /^(Directory|$)/.test(source.type) ? null : '');
    if (source.kind === 'image') {
      const path = `/pods/${pod}/${name}`;
      return source.pulled === true || files.has(path) ? ensure(path) : { ok: true, path: '' };
    }
    const root = `/${source.memory ? 'memory' : 'pods'}/${pod}/${name}`;
    if (source.kind === 'files') {
      const invalid = source.files.find(({ path }) => descendingPathErrors(path).length > 0);
      if (invalid !== undefined) return { ok: false, message: `invalid path: ${invalid.path}` };
      remove(root);
      const bytes = new Map(source.files.map((file) => [file.path, projectedFile(file, fsGroup?.id)]));
      projected.set(root, bytes);
      for (const [path, { data }] of bytes) files.set(`${root}/${path}`, data.toString());
    }
    return ensure(root);
  }

  function lookAtDeleted(call: Extract<VolumeCall, { call: 'find-deleted' | 'measure-deleted' }>): VolumeReply {
    const path = `/volumes/${call.handle}`;
    const inodes = within(path).length;
    if (call.call === 'find-deleted' || inodes === 0) marked.delete(call.handle);
    if (inodes === 0) return { ok: true, isMissing: true };
    if (call.call === 'find-deleted') return { ok: true };
    if (call.marks === true) marked.add(call.handle);
    return { ok: true, amounts: { bytes: bytesIn(path), inodes }, ...(marked.has(call.handle) && { isMarked: true }) };
  }

  function perform(call: VolumeCall): VolumeReply {
    observe?.(call);
    switch (call.call) {
      case 'set-up':
        pods.add(call.pod);
        return setUp(call);
      case 'sub-path':
        if (descendingPathErrors(call.subPath).length > 0) {
          return { ok: false, message: 'the path leads outside the volume' };
        }
        return ensure([call.volumePath, ...pathSegments(call.subPath)].join('/'));
      case 'write-file': {
        const path = `/pods/${call.pod}/.etc/${call.name}`;
        pods.add(call.pod);
        files.set(path, call.text);
        return { ok: true, path };
      }
      case 'measure': {
        const used = (name: string): number =>
          bytesIn(`/pods/${call.pod}/${name}`) + bytesIn(`/memory/${call.pod}/${name}`);
        return { ok: true, bytes: Object.fromEntries(call.names.map((name) => [name, used(name)])) };
      }
      case 'measure-local': {
        const path = `/volumes/${call.handle}`;
        if (!files.has(path)) return { ok: true, bytes: {}, isMissing: true };
        return { ok: true, bytes: { [call.handle]: bytesIn(path) } };
      }
      case 'find-deleted':
      case 'measure-deleted':
        return lookAtDeleted(call);
      case 'mount-point':
      case 'touch':
      case 'release-sub-paths':
        return { ok: true };
      case 'tear-down':
        pods.delete(call.pod);
        return remove(`/pods/${call.pod}`, `/memory/${call.pod}`);
      case 'list':
        return { ok: true, pods: [...pods].sort() };
      case 'delete-local':
        marked.delete(call.handle);
        return remove(`/volumes/${call.handle}`);
      default:
        return unreachable(call);
    }
  }

  function attempt(call: VolumeCall): VolumeReply {
    const { failure } = faults();
    if (failure === 0 || !random.chance(failure, 1_000)) return perform(call);
    if (random.chance(1, 2)) perform(call);
    return { ok: false, message: 'input/output error' };
  }

  return {
    files,
    projected,
    pods: () => [...pods].sort(),
    powerOff: () => void remove('/memory'),
    hang() {
      hangs += 1;
      return () => {
        hangs -= 1;
        if (hangs === 0) for (const { finish } of blocked.splice(0)) finish();
      };
    },
    open(deliver) {
      runs += 1;
      const run = runs;
      const queue: { op: string; call: VolumeCall }[] = [];
      return {
        skipsEtcFiles: writesEtcFiles !== true,
        call(op, call) {
          queue.push({ op, call });
          // Each timer takes the oldest call, which keeps the order when the delay changes.
          schedule(latencyMs + faults().delayMs, () => {
            const next = queue.shift();
            if (next === undefined || run !== runs) return;
            const finish = (): void => {
              if (run === runs) deliver({ type: 'host', port: 'volumes', op: next.op, event: attempt(next.call) });
            };
            const pod = 'pod' in next.call ? next.call.pod : '';
            const hits = hangs > 0 && next.call.call === 'set-up' && next.call.source.kind === 'nfs';
            if (hits || blocked.some((each) => each.pod === pod)) blocked.push({ pod, finish });
            else finish();
          });
        },
      };
    },
  };
}
