// Mounts of a node's own folders: how they propagate, and what keeps a service from the node's engine and keys.
//
// A socket works on a read-only mount too, so a service that mounts `/` as root controls Docker, and can read the
// cluster's keys. Hiding known paths would miss a peer with another --dir. The files' own modes miss nothing, so such a
// service runs as nobody.

import { posix } from 'node:path';
import type { ServiceContext } from './context.ts';
import { isGlobal } from './project.ts';
import type { ComposeService, Mount } from './project.ts';

const engineSockets = ['docker.sock', 'docker', 'containerd', 'podman', 'crio'];
const guardedPaths = [
  ...engineSockets.flatMap((name) => [`/run/${name}`, `/var/run/${name}`]),
  '/var/lib/shoal',
  '/etc/shoal',
];
const guardedText = "the engine's socket or Shoal's keys";
const nobody = '65534:65534';

const isWithin = (path: string, folder: string): boolean => posix.join(path, '/').startsWith(posix.join(folder, '/'));

const isNobody = (user: string | undefined): boolean => /^(nobody|65534)(:(nobody|nogroup|65534))?$/.test(user ?? '');

/** Returns the service, changed so that its mounts give it neither its node's engine nor the cluster's keys. */
export function withoutNodeSecrets(context: ServiceContext): ComposeService {
  const { name, service, surroundings } = context;
  const sources = (service.volumes ?? []).flatMap(({ type, source = '' }) => (type === 'node' ? source : []));
  const inside = sources.find((source) => guardedPaths.some((path) => isWithin(source, path)));
  const around = inside ?? sources.find((source) => guardedPaths.some((path) => isWithin(path, source)));
  if (around === undefined) return service;
  const holds = `${around} holds ${guardedText}`;
  if (!isGlobal(service)) {
    // Release 0.11.0 promised a tied service any folder of its node.
    if (!isNobody(service.user ?? surroundings.configOf?.(name)?.user))
      context.warn('volumes', `${holds}, so the service may control its node and the cluster; mount a narrower folder`);
    return service;
  }
  const unless = `${holds}, so the service must run as nobody; remove this key, or mount a narrower folder`;
  if (inside !== undefined) context.refuse('volumes', `${holds}; remove the mount`);
  if (service.user !== undefined && !isNobody(service.user)) context.refuse('user', unless);
  if (service.privileged === true) context.refuse('privileged', unless);
  if (service.group_add?.length) context.refuse('group_add', unless);
  const image = surroundings.configOf?.(name);
  if (service.user === undefined && image !== undefined && !isNobody(image.user))
    context.warn('volumes', `${holds}, so the service runs as nobody; if it needs more, mount a narrower folder`);
  const options = (service.security_opt ?? []).filter((option) => !option.startsWith('no-new-privileges'));
  return { ...service, user: nobody, security_opt: [...options, 'no-new-privileges:true'] };
}

const propagations = new Map([
  ['slave', 'HostToContainer'],
  ['rslave', 'HostToContainer'],
  ['shared', 'Bidirectional'],
  ['rshared', 'Bidirectional'],
]);

/** The `mountPropagation` for a mount of a node's folder. */
export const propagationOf = ({ bind }: Mount): string | undefined => propagations.get(bind?.propagation ?? '');

export function checkPropagation(context: ServiceContext): void {
  const { volumes = [], privileged } = context.service;
  for (const mount of volumes) {
    const given = mount.bind?.propagation ?? 'rprivate';
    const key = 'volumes.bind.propagation';
    if (given === 'private' || given === 'rprivate') continue;
    if (!propagations.has(given)) context.refuse(key, `expected rprivate, rslave or rshared, not ${given}`);
    else if (mount.type !== 'node')
      context.refuse(key, `${mount.target} is not a node's folder; remove ${given}, or tie the service to a node`);
    else if (propagationOf(mount) === 'Bidirectional' && privileged !== true)
      context.refuse(key, `${given} lets the service mount over its node's files, which needs privileged: true`);
  }
}
