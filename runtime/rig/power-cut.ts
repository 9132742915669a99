// Disks with a volatile cache, and their power cut.
//
// Such a disk is an ext4 image inside another. The outer file system's page cache stands for the disk's cache: it takes
// every write, direct ones too, and a flush of the inner one syncs it. A cut keeps a random part of it.

import { mkdirSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { mountImageScript } from '../storage/loop-mount.ts';
import { formatCommand } from './disks.ts';
import { python } from './programs.ts';

export interface CachedDisk {
  /** The absolute path of the outer image. */
  readonly image: string;
  /** Where the outer file system is mounted. */
  readonly cache: string;
  /** A mount of the inner file system with no other mounts below it. */
  readonly files: string;
}

/**
 * Takes the three paths of each disk. EXT4_IOC_SHUTDOWN would stop any file system, including the computer's, so both
 * layers of every disk are checked before the first is touched, and only the checked descriptors are used. An open
 * descriptor keeps its loop device attached to the same file.
 */
const powerCutScript = `
import contextlib, ctypes, fcntl, os, random, stat, struct, sys, time
LOOP_MAJOR, LOOP_GET_STATUS64 = 7, 0x4C05
EXT4_IOC_SHUTDOWN, NOLOGFLUSH = 0x8004587D, 2
CACHESTAT, WRITE_AND_WAIT, PAGE = 451, 7, 4096
# A kernel might still write this much as one folio, so some regions get few pages written, or none.
REGION, PAGES_PER_REGION = 2 << 20, [0, 16, 128, 256, 256]
# The kernel has written out older changes by itself.
DIRTY_SECONDS_MAX = 60
# For each layer, of all disks together. What the search doesn't reach is lost.
SEARCH_SECONDS_MAX = 0.4
libc = ctypes.CDLL(None)
sync_file_range = libc.sync_file_range
sync_file_range.argtypes = [ctypes.c_int, ctypes.c_int64, ctypes.c_int64, ctypes.c_uint]

def is_loop_device_of(device, file):
    if os.major(device) != LOOP_MAJOR:
        return False
    name = os.path.basename(os.readlink(f'/sys/dev/block/{LOOP_MAJOR}:{os.minor(device)}'))
    with open(f'/dev/{name}', 'rb') as loop:
        if os.fstat(loop.fileno()).st_rdev != device:
            return False
        status = fcntl.ioctl(loop, LOOP_GET_STATUS64, bytes(232))
    return struct.unpack_from('QQ', status) == (file.st_dev, file.st_ino)

def open_mount(path, file, name):
    descriptor = os.open(path, os.O_RDONLY | os.O_DIRECTORY)
    if not is_loop_device_of(os.fstat(descriptor).st_dev, file):
        sys.exit(f'{path} is not on the loop device of {name}')
    return descriptor

def open_file(path, folder):
    return os.open(path, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK, dir_fd=folder)

def open_disk(image, cache_path, files_path):
    cache = open_mount(cache_path, os.stat(image), image)
    inner = open_file('.' + image, cache)
    if os.fstat(inner).st_dev != os.fstat(cache).st_dev:
        sys.exit(f'the inner image of {image} is on another file system')
    return cache, inner, open_mount(files_path, os.fstat(inner), f'the image inside {image}')

def write_back_some_files(files, deadline):
    for _, folders, names, folder in os.fwalk(dir_fd=files):
        random.shuffle(folders)
        for name in names:
            if time.monotonic() > deadline:
                return
            with contextlib.suppress(OSError):
                found = os.lstat(name, dir_fd=folder)
                is_recent = time.time() - found.st_ctime < DIRTY_SECONDS_MAX
                if stat.S_ISREG(found.st_mode) and is_recent and random.random() < 0.75:
                    file = open_file(name, folder)
                    sync_file_range(file, 0, 0, WRITE_AND_WAIT)
                    os.close(file)

def may_be_dirty(file, start):
    counts = (ctypes.c_uint64 * 5)()
    # Kernels before 6.5 can't tell.
    return libc.syscall(CACHESTAT, file, (ctypes.c_uint64 * 2)(start, REGION), counts, 0) != 0 or counts[1] > 0

def store_some_pages(inner, deadline):
    end = 0
    # Seeking fails after the last data.
    with contextlib.suppress(OSError):
        while time.monotonic() < deadline:
            start = os.lseek(inner, end, os.SEEK_DATA) // REGION * REGION
            end = start + REGION
            if may_be_dirty(inner, start):
                for offset in random.sample(range(start, end, PAGE), random.choice(PAGES_PER_REGION)):
                    sync_file_range(inner, offset, PAGE, WRITE_AND_WAIT)

disks = [open_disk(*sys.argv[at:at + 3]) for at in range(1, len(sys.argv), 3)]
for _, inner, files in disks:
    write_back_some_files(files, time.monotonic() + SEARCH_SECONDS_MAX / len(disks))
    store_some_pages(inner, time.monotonic() + SEARCH_SECONDS_MAX / len(disks))
# The caches go first, because a file system flushes its disk as it shuts down.
for descriptor in [cache for cache, _, _ in disks] + [files for _, _, files in disks]:
    fcntl.ioctl(descriptor, EXT4_IOC_SHUTDOWN, struct.pack('I', NOLOGFLUSH))
`;

/** The command after which nothing more reaches these disks. Writes that weren't flushed are lost, wholly or in part. */
export function powerCutCommand(disks: readonly CachedDisk[]): string[] {
  return [...python, powerCutScript, ...disks.flatMap(({ image, cache, files }) => [image, cache, files])];
}

/** The outer file system's journal and tables take the rest. */
const innerShare = 0.95;
const outerJournalMiB = 4;
/**
 * Nothing is encrypted, but ext4 uses no large folios with this feature. Storing any page of a folio stores all of it, so
 * a small write into a preallocated file, such as a database's log, would survive most cuts.
 */
const singlePages = ['-O', 'encrypt'];

/**
 * Removes the image, and returns the commands that make a new one. The inner image has the same path in the outer one,
 * so that its loop device, too, shows whose it is.
 */
export function prepareCachedDisk(image: string, bytes: number, contents?: string): string[][] {
  const staging = `${image}.new`;
  const inner = join(staging, image);
  const outerMiB = Math.floor(bytes / 2 ** 20);
  const innerMiB = Math.floor(outerMiB * innerShare) - outerJournalMiB;
  const flags = ['-b', '4096', '-N', '64', '-m', '0', '-J', `size=${outerJournalMiB}`, ...singlePages];
  for (const path of [image, staging]) rmSync(path, { recursive: true, force: true });
  mkdirSync(dirname(inner), { recursive: true });
  return [
    formatCommand(inner, `${innerMiB}M`, { contents }),
    formatCommand(image, `${outerMiB}M`, { contents: staging, flags }),
    ['rm', '-r', staging],
  ];
}

/** Where `mountCachedScript` mounts the layers. */
export const mountsOf = (image: string): CachedDisk => ({ image, cache: `${image}.cache`, files: `${image}.files` });

/**
 * A write that has reached the computer's page cache survives a host's power cut, so it needs no barrier. With barriers,
 * a stall of the computer's disk would stall all hosts at once.
 */
export const outerMountOptions = 'nobarrier,noinit_itable';

/** Commands for `sh -e`; `image` and `point` are shell words. */
export function mountCachedScript(image: string, point: string): string {
  const { cache, files } = mountsOf(image);
  return `mkdir -p ${cache} ${files}
${mountImageScript(image, cache, outerMountOptions)}
${mountImageScript(cache + image, files, 'noinit_itable')}
mount --bind ${files} ${point}
mount --make-private ${files}`;
}
