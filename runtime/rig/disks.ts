// Disks that can lose power: ext4 in a sparse file, on a loop device.

import { readdirSync, readFileSync, rmSync } from 'node:fs';
import { within } from '../client/waiting.ts';
import { attempt, python, run } from './programs.ts';

export interface MountedDisk {
  /** Where it is mounted. */
  readonly path: string;
  /** The file that its loop device must be attached to. */
  readonly image: string;
}

export interface DiskOptions {
  /** A folder whose contents the disk starts with. */
  readonly contents?: string;
  /** Default: true. A disk that never loses power needs none. */
  readonly hasJournal?: boolean;
}

/** Unmounting writes out what the disk still has in memory. */
const releaseTimeoutMs = 120_000;

/**
 * Takes pairs of a path and an image. EXT4_IOC_SHUTDOWN would stop any file system, including the computer's, so every
 * descriptor is checked before the first is used. An open descriptor keeps its loop device attached to the same file.
 */
const shutDownScript = `
import fcntl, os, struct, sys
LOOP_MAJOR, LOOP_GET_STATUS64 = 7, 0x4C05
EXT4_IOC_SHUTDOWN, NOLOGFLUSH = 0x8004587D, 2

def is_loop_device_of(device, image):
    if os.major(device) != LOOP_MAJOR:
        return False
    name = os.path.basename(os.readlink(f'/sys/dev/block/{LOOP_MAJOR}:{os.minor(device)}'))
    with open(f'/dev/{name}', 'rb') as loop:
        if os.fstat(loop.fileno()).st_rdev != device:
            return False
        status = fcntl.ioctl(loop, LOOP_GET_STATUS64, bytes(232))
    file = os.stat(image)
    return struct.unpack_from('QQ', status) == (file.st_dev, file.st_ino)

descriptors = []
for path, image in zip(sys.argv[1::2], sys.argv[2::2]):
    descriptor = os.open(path, os.O_RDONLY | os.O_DIRECTORY)
    if not is_loop_device_of(os.fstat(descriptor).st_dev, image):
        sys.exit(f'{path} is not on the loop device of {image}')
    descriptors.append(descriptor)
for descriptor in descriptors:
    fcntl.ioctl(descriptor, EXT4_IOC_SHUTDOWN, struct.pack('I', NOLOGFLUSH))
`;

/** The command after which nothing more reaches these disks, not even their journals. */
export function powerCutCommand(disks: readonly MountedDisk[]): string[] {
  return [...python, shutDownScript, ...disks.flatMap(({ path, image }) => [path, image])];
}

/** Replaces the file with an empty disk. */
export async function createDisk(image: string, bytes: number, options: DiskOptions = {}): Promise<void> {
  rmSync(image, { force: true });
  await run("format a host's disk", formatCommand(image, `${Math.floor(bytes / 2 ** 20)}M`, options));
}

/** Creates the file, with a size such as `1G`. A new sparse file reads as zeros, so nothing needs to be cleared. */
export function formatCommand(
  image: string,
  size: string,
  { contents, hasJournal = true }: DiskOptions = {},
): string[] {
  const command = ['mkfs.ext4', '-q', '-F', '-E', 'lazy_itable_init=1,lazy_journal_init=1,nodiscard'];
  if (!hasJournal) command.push('-O', '^has_journal');
  if (contents !== undefined) command.push('-d', contents);
  return [...command, image, size];
}

/** Has the kernel free each loop device whose file is below a folder named `path`, as soon as nothing uses it. */
export async function releaseLoops(path: string): Promise<void> {
  // One that the kernel frees by itself may belong to somebody else a moment later.
  const held = loopsOf(path).filter((name) => loopAttribute(name, 'autoclear') === '0');
  for (const name of held) await attempt(['losetup', '--detach', `/dev/${name}`]);
}

export async function awaitLoopsReleased(path: string): Promise<void> {
  const isReleased = await within({ pollMs: 20, timeoutMs: releaseTimeoutMs }, async () => {
    await releaseLoops(path);
    return loopsOf(path).length === 0;
  });
  if (isReleased === null) throw new Error(`something still uses ${loopsOf(path).join(', ')}, the disks of ${path}`);
}

/** The kernel shows only the end of a path whose mount is in another namespace. */
function loopsOf(path: string): string[] {
  const loops = readdirSync('/sys/block').filter((name) => /^loop\d+$/.test(name));
  return loops.filter((name) => loopAttribute(name, 'backing_file').includes(`/${path}/`));
}

function loopAttribute(name: string, attribute: string): string {
  try {
    return readFileSync(`/sys/block/${name}/loop/${attribute}`, 'utf8').trim();
  } catch {
    // The device is not attached.
    return '';
  }
}
