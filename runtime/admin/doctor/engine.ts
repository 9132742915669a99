// Checks the container runtime that the peer would use.

import { homedir } from 'node:os';
import { join } from 'node:path';
import { findEngine, otherSockets } from '../../engines/docker/discovery.ts';
import { dockerFeatures } from '../../engines/docker/features.ts';
import { usesContainerd } from '../../engines/choice.ts';
import { dockerClient } from '../../host/libraries.ts';
import type { Settings } from '../../peer/settings.ts';
import { findingsOf } from './finding.ts';
import type { Finding } from './finding.ts';
import type { FoundEngine } from './gpu.ts';
import { localHost } from './host.ts';

const { ok, warn, fail } = findingsOf('engine');

const infoTimeoutMs = 20_000;

export async function checkEngine(dir: string, settings: Settings): Promise<Finding | Finding[]> {
  const { runtime, engine } = settings;
  if (runtime === 'none') return ok('none needed: a witness runs no pods');
  if (runtime === 'process') return ok('none needed: pods run as processes');
  if (usesContainerd(settings)) return checkCri(settings.runtimeEndpoint);
  const found = await findEngine(dockerSockets(dir, engine !== null));
  if ('version' in found) return ok(`Docker ${found.version}`);
  if (found.isSlow === true)
    return fail(found.problem, "check `systemctl status docker` and the machine's load, then try again");
  const fix = 'install Docker and run `systemctl enable --now docker`, set DOCKER_HOST, or use --runtime containerd';
  if (runtime === 'docker' || engine !== null) return fail(found.problem, fix);
  return warn(`${found.problem}, so pods would run as processes, without isolation`, fix);
}

export async function engineForGpus(dir: string, settings: Settings): Promise<FoundEngine> {
  if (usesContainerd(settings)) {
    const { examineContainerd, containerdFeatures } = await import('../../engines/containerd/check.ts');
    const { version } = await examineContainerd(settings.runtimeEndpoint);
    const features = version === null ? [] : await containerdFeatures(settings.runtimeEndpoint, version);
    return { name: 'containerd', version, hasCdi: features.includes('CDI') };
  }
  const found = await findEngine(dockerSockets(dir, settings.engine !== null));
  if (!('version' in found)) return { name: 'docker', version: null, hasCdi: false };
  const docker = dockerClient({ timeout: infoTimeoutMs, ...(found.socket && { socketPath: found.socket }) });
  const features = await dockerFeatures(docker, found.version, true);
  return { name: 'docker', version: found.version, hasCdi: features.includes('CDI') };
}

async function checkCri(socket: string | undefined): Promise<Finding[]> {
  const { version, defects } = await (await import('../../engines/containerd/check.ts')).examineContainerd(socket);
  if (defects.length === 0) return [ok(`containerd ${version}`)];
  return defects.map(({ problem, fix }) => fail(problem, fix));
}

/** Those that `selectEngine` would try. */
function dockerSockets(dir: string, usedBefore: boolean): (string | undefined)[] {
  if (process.env['DOCKER_HOST']) return [undefined];
  if (usedBefore) return [localHost.read(join(dir, 'runtime/docker-socket')) ?? undefined];
  return [undefined, ...otherSockets(process.env, homedir())];
}
