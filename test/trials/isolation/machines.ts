// Test hosts that can run out of memory, process IDs, disk space and inodes without harm to the computer that they
// run on. Each has cgroups and a disk of its own, and reads its own figures in /proc.

import { execFileSync, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { until } from '../../e2e/cluster.ts';
import { peerOn } from '../../e2e/host-cluster.ts';
import { startHosts } from '../../e2e/hosts.ts';

export const tasksMax = 2_000;
const controllers = ['cpu', 'cpuacct', 'memory', 'pids', 'blkio', 'devices', 'freezer'];

export const hasSeparateHierarchies = () => controllers.every((each) => existsSync(`/sys/fs/cgroup/${each}/tasks`));

/** Starts a machine for each entry, which gives its memory in MiB. */
export async function startSmallMachines(memories) {
  const hosts = await startHosts({ lans: memories.map(() => 0), docker: false });
  const running = [];
  async function close() {
    await Promise.all(running.map((machine) => machine.powerOff()));
    await hosts.close();
  }
  try {
    for (const [index, host] of hosts.all.entries()) running.push(powerOn(host, memories[index]));
    for (const { name, docker } of running) await until(`Docker on ${name}`, () => docker.ping(), 120_000);
  } catch (error) {
    await close();
    throw error;
  }
  return { machines: running, router: hosts.router, close };
}

function powerOn(host, memoryMib) {
  const cgroupOf = (controller) => `/sys/fs/cgroup/${controller}/${basename(dirname(host.dir))}-${host.name}`;
  const read = (controller, file) => readFileSync(join(cgroupOf(controller), file), 'utf8');
  for (const controller of controllers) mkdirSync(cgroupOf(controller));
  writeFileSync(join(cgroupOf('memory'), 'memory.limit_in_bytes'), `${memoryMib}M`);
  // A real machine doesn't share its processor with its visitors, or with the computer's other work.
  writeFileSync(join(cgroupOf('cpu'), 'cpu.shares'), '8192');
  writeFileSync(join(cgroupOf('pids'), 'pids.max'), String(tasksMax));

  const disk = `${host.dir}.disk`;
  execFileSync('mkfs.ext4', ['-q', '-m', '0', '-N', '65536', disk, '3G']);
  execFileSync('mount', ['-o', 'loop', disk, host.dir]);

  const gauges = `${host.dir}-gauges`;
  mkdirSync(gauges);
  writeFileSync(join(gauges, 'threads-max'), `${tasksMax}\n`);
  writeGauges(gauges, memoryMib, read, 'w');
  const meter = setInterval(() => writeGauges(gauges, memoryMib, read, 'r+'), 100);

  /** The words that run the rest of a command in these cgroups. */
  const within = (groups) => [
    'sh',
    '-c',
    'for each in $0; do echo $$ >$each/cgroup.procs; done; exec "$@"',
    groups.join(' '),
  ];
  const namespaces = ['--mount', '--pid', '--cgroup'];
  const boot = [join(import.meta.dirname, 'boot.sh'), host.dir, gauges, ...controllers];
  const parent = host.spawn(
    [...within(controllers.map(cgroupOf)), 'unshare', ...namespaces, '--mount-proc', '--kill-child', ...boot],
    join(gauges, 'boot.log'),
  );
  const childOf = ({ pid }) => Number(readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8'));
  const inSystem = controllers.map((each) => (each === 'cpu' ? `${cgroupOf(each)}/system` : cgroupOf(each)));

  /** The parent of the peer's process, which passes no signal on. */
  let entered = null;
  function spawn(command) {
    const inside = ['nsenter', `--target=${childOf(parent)}`, ...namespaces, ...command];
    entered = host.spawn([...within(inSystem), ...inside], `${host.dir}/shoal.log`);
    return entered;
  }
  return {
    ...peerOn({ ...host, spawn }),
    async stop() {
      process.kill(childOf(entered), 'SIGTERM');
      await once(entered, 'exit');
    },
    /** The processor time that a container has had, in nanoseconds. */
    cpuOf(container) {
      const [folder] = execFileSync('find', [cgroupOf('cpuacct'), '-name', `${container}*`], {
        encoding: 'utf8',
      }).split('\n');
      return Number(readFileSync(join(folder, 'cpuacct.usage'), 'utf8'));
    },
    async powerOff() {
      clearInterval(meter);
      if (parent.exitCode === null && parent.signalCode === null) {
        process.kill(childOf(parent), 'SIGKILL');
        await once(parent, 'exit');
      }
      for (const folder of controllers.map(cgroupOf)) {
        const isRemoved = () => spawnSync('find', [folder, '-depth', '-type', 'd', '-delete']).status === 0;
        await until(`${folder} to be removed`, isRemoved);
      }
    },
  };
}

/** The numbers have a fixed width, so that a file can be overwritten in place while a peer reads it. */
function writeGauges(folder, memoryMib, read, flag) {
  const stat = read('memory', 'memory.stat');
  const kib = (key) => Number(new RegExp(`^${key} (\\d+)`, 'm').exec(stat)[1]) / 1024;
  const total = memoryMib * 1024;
  const free = total - Number(read('memory', 'memory.usage_in_bytes')) / 1024;
  const cached = kib('total_active_file') + kib('total_inactive_file');
  const figures = { MemTotal: total, MemFree: free, MemAvailable: free + cached, Cached: cached, SwapTotal: 0 };
  const lines = Object.entries(figures).map(([key, value]) => `${key}: ${value.toFixed(0).padStart(10)} kB\n`);
  writeFileSync(join(folder, 'meminfo'), lines.join(''), { flag });
  const tasks = read('pids', 'pids.current').trim().padStart(5, '0');
  writeFileSync(join(folder, 'loadavg'), `0.00 0.00 0.00 1/${tasks} 1\n`, { flag });
}
