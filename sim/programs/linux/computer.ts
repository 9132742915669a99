// Installs the supervisor in the cache, and tells whether this computer can run it.

import { spawnSync } from 'node:child_process';
import { cpus, release } from 'node:os';
import { brotliDecompressSync } from 'node:zlib';
import { messageOf } from '../../../sdk/environment.ts';
import { BadInput } from '../../world/artefact.ts';
import { imageOfOneFile } from '../images/sources.ts';
import { supervisorPrograms } from '../supervisor/binary.ts';

const checkMsMax = 60_000;
const inContainer =
  'A container needs `--security-opt seccomp=unconfined --security-opt systempaths=unconfined`, ' +
  'and where AppArmor is on, `--security-opt apparmor=unconfined`';

const emulatorRemedy =
  'Shoal seems to run under an emulator of another processor, which lacks ptrace. ' +
  "Use a container and a Node.js for the computer's own: on a Mac with Apple silicon, `docker run --platform linux/arm64`";

/** By Node's name for the processor. */
const architectures: Readonly<Record<string, 'amd64' | 'arm64'>> = { x64: 'amd64', arm64: 'arm64' };

/** By the first word of the supervisor's answer. */
const remedies: Readonly<Record<string, string>> = {
  emulator: emulatorRemedy,
  addresses: 'It needs a kernel with virtual addresses of at least 47 bits (CONFIG_ARM64_VA_BITS)',
  namespaces:
    'It needs user namespaces. On Ubuntu, run `sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0`, and ' +
    `elsewhere \`sudo sysctl user.max_user_namespaces=10000\`. ${inContainer}`,
  mounts:
    'It needs Linux 5.12 or later, and mounts in a user namespace. On Ubuntu, run ' +
    `\`sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0\`. ${inContainer}`,
  proc: `It needs to mount /proc, which Linux refuses while parts of that are masked. ${inContainer}`,
  ptrace: `It needs ptrace. Run \`sudo sysctl kernel.yama.ptrace_scope=1\`, and don't trace Shoal itself. ${inContainer}`,
};
const startRemedy =
  'It needs glibc 2.34 or later, libstdc++, and a cache folder (XDG_CACHE_HOME) in which programs may run';

const unsupported = (why: string): BadInput => new BadInput(`--run-images doesn't work on this computer: ${why}`);

/** The supervisor that last passed its check. A program may load many scenarios, and each asks. */
let checkedPath: string | undefined;

/** Returns the supervisor's path. Rejects with `BadInput` if Linux programs can't run here. */
export async function requireSupervisor({
  platform,
  arch,
}: Pick<NodeJS.Process, 'platform' | 'arch'> = process): Promise<string> {
  const architecture = architectures[arch];
  if (platform !== 'linux' || architecture === undefined) {
    throw unsupported(
      `it needs Linux on x86-64 or arm64, not ${platform} on ${arch}. Use such a computer, container or virtual machine, or name JavaScript files as "program"`,
    );
  }
  const path = process.env['SHOAL_SUPERVISOR'] || (await install(supervisorPrograms[architecture]));
  if (path === checkedPath) return path;
  const { status, stdout, stderr, error } = spawnSync(path, ['--check'], { encoding: 'utf8', timeout: checkMsMax });
  if (status === 0) {
    checkedPath = path;
    return path;
  }
  const answer = error?.message ?? (stdout + stderr).trim();
  const remedy = isUnderRosetta() ? emulatorRemedy : remedies[answer.split(':', 1).join()];
  throw unsupported(`${answer}. ${remedy ?? startRemedy}`);
}

/** Apple's emulator has a part of ptrace, so the check may fail at any step. */
const isUnderRosetta = (): boolean => cpus()[0]?.model.includes('VirtualApple') === true;

async function install(program: string): Promise<string> {
  const name = '/shoal-supervisor';
  try {
    const { root } = await imageOfOneFile(name, brotliDecompressSync(Buffer.from(program, 'base64')));
    return root + name;
  } catch (error) {
    throw unsupported(messageOf(error));
  }
}

/** Programs may act differently on another processor or kernel. */
export const kindOfComputer = (): string => `Linux ${release()} on ${cpus()[0]?.model.trim() ?? process.arch}`;
