// An emulated arm64 machine with Debian's kernel and programs. It has no network, and boots once for each job.

import { execFileSync, spawn } from 'node:child_process';
import { cpSync, existsSync, globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { stripTypeScriptTypes } from 'node:module';
import { dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { brotliDecompressSync } from 'node:zlib';
import { supervisorPrograms } from '../../../sim/programs/supervisor/binary.ts';
import { endWithUs, forget } from '../../ending.ts';

const checkout = join(import.meta.dirname, '..', '..', '..');
const sources = ['{actors,cluster,runtime,sdk,sim}/**/*.{ts,json}', 'test/*.ts', 'test/{sim,trials/arm64}/**/*.*'];
const testPackages = ['uvu', 'dequal', 'diff', 'kleur'];

/** Builds the system's disk, unless the folder has one. */
export function buildSystem(dir: string): void {
  if (existsSync(join(dir, 'system.disk'))) return;
  const format = ['--format', '$(REPO_URI)', 'Label: Debian', 'Identifier: Packages'];
  const [mirror] = execFileSync('apt-get', ['indextargets', ...format], { encoding: 'utf8' }).split('\n');
  if (!mirror) throw new Error("apt knows no mirror of Debian's; run `apt-get update`");
  execFileSync('bash', [join(import.meta.dirname, 'download.sh'), mirror], { cwd: dir, stdio: 'inherit' });
  execFileSync('bash', [join(import.meta.dirname, 'disk.sh')], { cwd: dir, stdio: 'inherit' });
}

/** Fills the guest's /work: the release in shoal/, this checkout's sources in shoal/checkout/, and its supervisor. */
export function stageWork(dir: string, archive: string): void {
  const work = join(dir, 'work');
  rmSync(work, { recursive: true, force: true });
  mkdirSync(work);
  execFileSync('tar', ['-xzf', archive, '-C', work]);
  // There, the sources find the release's dependencies.
  const copy = join(work, 'shoal', 'checkout');
  for (const file of globSync([...sources, 'package.json'], { cwd: checkout })) {
    const content = readFileSync(join(checkout, file));
    mkdirSync(dirname(join(copy, file)), { recursive: true });
    writeFileSync(join(copy, file), file.endsWith('.ts') ? stripTypeScriptTypes(content.toString()) : content);
  }
  for (const name of testPackages)
    cpSync(join(checkout, 'node_modules', name), join(copy, 'node_modules', name), { recursive: true });
  const supervisor = brotliDecompressSync(Buffer.from(supervisorPrograms.arm64, 'base64'));
  writeFileSync(join(work, 'supervisor'), supervisor, { mode: 0o755 });
}

function cpuSecondsOf(pid) {
  const path = `/proc/${pid}/stat`;
  if (!existsSync(path)) return '?';
  const [user, system] = readFileSync(path, 'utf8').split(' ').slice(13);
  return Math.round((Number(user) + Number(system)) / 100);
}

/** Runs a shell script as root, and prints its output after the emulator's CPU time. Returns those lines. */
export async function runInGuest(dir: string, job: { kernel: string; cpu: string; script: string }): Promise<string[]> {
  writeFileSync(join(dir, 'work', 'job.sh'), job.script);
  rmSync(join(dir, 'work.disk'), { force: true });
  execFileSync('mke2fs', ['-q', '-t', 'ext4', '-d', 'work', 'work.disk', '2G'], { cwd: dir });
  const disks = ['system', 'work'].map(
    (name) =>
      `-drive file=${name}.disk,format=raw,if=none,cache=unsafe,id=${name} -device virtio-blk-device,drive=${name},serial=${name}`,
  );
  // The guest's clock counts instructions, so the supervisor's watchdog sees programs as fast as on a real processor.
  const machine = `-machine virt -cpu ${job.cpu} -icount shift=0 -m 4G -nodefaults -display none -serial stdio -no-reboot`;
  const boot = `-kernel kernels/${job.kernel}/vmlinuz -initrd kernels/${job.kernel}/initrd`;
  const line = 'console=ttyAMA0 quiet panic=-1 mitigations=off cryptomgr.notests init_on_alloc=0';
  const args = [...[machine, boot, ...disks].join(' ').split(' '), '-append', line];
  const qemu = spawn('qemu-system-aarch64', args, { cwd: dir, stdio: ['ignore', 'pipe', 'inherit'] });
  const started = { close: async () => void qemu.kill(), kill: () => void qemu.kill() };
  endWithUs(started);
  const lines: string[] = [];
  for await (const text of createInterface(qemu.stdout)) {
    console.log(`${cpuSecondsOf(qemu.pid)} s  ${text}`);
    lines.push(text);
  }
  forget(started);
  return lines;
}
