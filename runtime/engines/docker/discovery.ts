// Finds the Docker engine: the usual socket, then the current Docker context, then rootless Docker, Colima and Podman.

import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { dockerClient } from '../../host/libraries.ts';

export type Discovery =
  | { readonly version: string; readonly socket: string | undefined }
  /** `isSlow`: an engine took the connection and didn't answer, so it can't be taken for absent. */
  | { readonly problem: string; readonly isSlow?: true };

/** An engine that takes longer to state its version is treated as down. */
const versionTimeoutMs = 20_000;

/**
 * Finds the engine and sets DOCKER_HOST to it, for every client in this process. A peer that has run containers
 * (`usedBefore`) stays with its engine even while that is down, since another engine would run its pods twice.
 */
export async function selectEngine(dir: string, usedBefore: boolean): Promise<Discovery> {
  const file = join(dir, 'docker-socket'),
    { env } = process;
  if (usedBefore && !env['DOCKER_HOST'] && existsSync(file))
    env['DOCKER_HOST'] = `unix://${readFileSync(file, 'utf8')}`;
  const others = usedBefore || env['DOCKER_HOST'] ? [] : otherSockets(env, homedir());
  const found = await findEngine([undefined, ...others]);
  if ('version' in found && found.socket !== undefined) {
    mkdirSync(dir, { recursive: true, mode: 0o700 });
    writeFileSync(file, found.socket, { flush: true });
    env['DOCKER_HOST'] = `unix://${found.socket}`;
  }
  return found;
}

/** The first of `sockets` that answers. `undefined` stands for DOCKER_HOST or the usual socket. */
export async function findEngine(
  sockets: readonly (string | undefined)[],
  timeoutMs: number = versionTimeoutMs,
): Promise<Discovery> {
  const problems: string[] = [];
  for (const socket of sockets) {
    try {
      const docker = dockerClient({ timeout: timeoutMs, ...(socket === undefined ? {} : { socketPath: socket }) });
      return { version: (await docker.version()).Version, socket };
    } catch (error) {
      const { code, address, message } = error as NodeJS.ErrnoException & { address?: string };
      // The client ends a request that has timed out as if the engine had hung up.
      if (code === 'ECONNRESET' || code === 'EAGAIN') return { problem: 'Docker did not answer in time', isSlow: true };
      if (code === 'EACCES') problems.push(`permission denied on ${address}: join the docker group or run as root`);
      else if (code !== 'ENOENT') problems.push(message);
    }
  }
  return { problem: problems.join('; ') || 'no Docker socket was found' };
}

export function otherSockets(env: NodeJS.ProcessEnv, home: string): string[] {
  const runDir = env['XDG_RUNTIME_DIR'];
  return [
    ...contextSocket(env, env['DOCKER_CONFIG'] || join(home, '.docker')),
    ...(runDir ? [join(runDir, 'docker.sock'), join(runDir, 'podman/podman.sock')] : []),
    join(home, '.colima/default/docker.sock'),
    '/run/podman/podman.sock',
  ];
}

/** Empty if there is no current context, or if it points to another host. */
function contextSocket(env: NodeJS.ProcessEnv, configDir: string): string[] {
  const read = (path: string): unknown => JSON.parse(readFileSync(join(configDir, path), 'utf8'));
  try {
    const name = env['DOCKER_CONTEXT'] || (read('config.json') as { currentContext: string }).currentContext;
    const meta = read(`contexts/meta/${createHash('sha256').update(name).digest('hex')}/meta.json`);
    const host = (meta as { Endpoints: { docker: { Host: string } } }).Endpoints.docker.Host;
    return host.startsWith('unix://') ? [host.slice('unix://'.length)] : [];
  } catch {
    return [];
  }
}
