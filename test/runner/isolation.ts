// Runs a job on a closed test host where that is possible. Peers that run as root create bridges, routes and
// firewall rules, and those must not end up on the developer's machine.

import { execFileSync, spawn } from 'node:child_process';
import { chmodSync, chownSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { hostsObstacle, startHosts } from '../e2e/hosts.ts';
import { endWithUs, forget } from '../ending.ts';
import { releaseTests } from './shared-release.ts';

const direct = {
  spawn: ([program, ...args]) => spawn(program, args, { stdio: ['ignore', 'pipe', 'pipe'] }),
  close: async () => {},
};

/**
 * Linux shares CPU between sessions first, and `nice` counts only within one. So a job that is to yield to the test hosts
 * gets a session of its own, with a low priority. Ctrl-C no longer reaches it there.
 */
const background = {
  spawn([program, ...args]) {
    const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'pipe'], detached: true });
    const kill = () => process.kill(-child.pid, 'SIGTERM');
    const started = { close: async () => kill(), kill };
    endWithUs(started);
    writeFile(`/proc/${child.pid}/autogroup`, '10').catch(() => {
      // This system doesn't schedule by sessions.
    });
    return child.on('exit', () => forget(started));
  },
  close: async () => {},
};

/** These download packages, so they need the real network. They isolate their peers themselves. */
const needUplink = releaseTests;

export const canIsolate = hostsObstacle() === null;

export async function placeFor({ files, kind, user }) {
  const docker = !user && files.some((file) => /needingDocker|probeDocker/.test(readFileSync(file, 'utf8')));
  if (!canIsolate || needUplink.includes(files[0]) || !(docker || user || /^test\/(e2e|contract)\//.test(files[0])))
    return kind === 'simulation' ? background : direct;
  const {
    all: [host],
    close,
  } = await startHosts({ lans: [0], docker });
  return { spawn: (command) => host.spawn(user ? asUser(user, command) : command), close };
}

let stage = null;

/** The user may be unable to enter the folders above the checkout or Node, so both are mounted where it can. */
function asUser(user, command) {
  const [uid, gid] = ['-u', '-g'].map((flag) => Number(execFileSync('id', [flag, user])));
  stage ??= createStage(uid, gid);
  const [checkout, bin, home] = ['checkout', 'bin', 'home'].map((name) => join(stage, name));
  return [
    'unshare',
    '--mount',
    'sh',
    '-c',
    'mount --bind . "$0" && mount --bind "$1" "$2" && cd "$0" && shift 2 && exec "$@"',
    checkout,
    dirname(process.execPath),
    bin,
    'setpriv',
    `--reuid=${uid}`,
    `--regid=${gid}`,
    '--clear-groups',
    'env',
    '-i',
    `HOME=${home}`,
    `NODE_COMPILE_CACHE=${home}/compiled`,
    `PATH=${bin}:/usr/local/bin:/usr/bin:/bin`,
    'DOCKER_HOST=unix:///nonexistent',
    ...command.map((word) => (word === process.execPath ? join(bin, 'node') : word)),
  ];
}

/** The mounts exist only in the jobs' own namespaces, so removing the folder never touches the checkout. */
function createStage(uid, gid) {
  const dir = mkdtempSync(join(tmpdir(), 'shoal-user-'));
  chmodSync(dir, 0o755);
  for (const name of ['checkout', 'bin', 'home']) mkdirSync(join(dir, name));
  chownSync(join(dir, 'home'), uid, gid);
  process.on('exit', () => rmSync(dir, { recursive: true, force: true }));
  return dir;
}
