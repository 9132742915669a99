// Runs a test file on a closed test host where that is possible. Peers that run as root create bridges, routes and
// firewall rules, and those must not end up on the developer's machine.

import { spawn } from 'node:child_process';
import { hostsObstacle, startHosts } from './e2e/hosts.ts';

const direct = {
  spawn: ([program, ...args]) => spawn(program, args, { stdio: ['ignore', 'pipe', 'pipe'] }),
  close: async () => {},
};

/** Installs packages, so it needs the real network. It isolates its peers itself. */
const needsUplink = 'test/e2e/package.test.ts';

export const canIsolate = hostsObstacle() === null;

export async function placeFor(file, source) {
  const docker = /needingDocker|probeDocker/.test(source);
  if (!canIsolate || file === needsUplink || !(docker || /^test\/(e2e|contract)\//.test(file))) return direct;
  const { all: [host], close } = await startHosts({ lans: [0], docker });
  return { spawn: (command) => host.spawn(command), close };
}
