// What a container may do, in Docker's terms. What always holds: a container that is not to run as root is
// not made where its image says that it would, or says it so that nobody can tell.
// Source: Kubernetes, pkg/kubelet/kuberuntime/security_context.go (verifyRunAsNonRoot; the messages).

import { readFile } from 'node:fs/promises';
import type Dockerode from 'dockerode';
import type { ContainerSpec } from '../../../cluster/ports.ts';
import { ConfigProblem, verifyNonRoot } from '../shared/non-root.ts';

type Confinement = Pick<Dockerode.HostConfig,
  'CapAdd' | 'CapDrop' | 'GroupAdd' | 'Privileged' | 'ReadonlyRootfs' | 'SecurityOpt'>;

/** `user`: as whom it runs, `user[:group]`; empty: as its image says. */
export async function confinement(
  docker: Dockerode, spec: ContainerSpec,
): Promise<Confinement & { readonly user: string }> {
  const { security = {} } = spec, { capabilities, groups, noNewPrivileges, unconfined } = security;
  const { seccompProfile, appArmor = 'runtime/default' } = security;
  if ((security.appArmor ?? 'unconfined') !== 'unconfined') await requireAppArmor(docker);
  return {
    user: await userOf(docker, spec),
    CapAdd: [...capabilities?.add ?? []], CapDrop: [...capabilities?.drop ?? []],
    GroupAdd: (groups ?? []).map(String),
    Privileged: security.privileged === true, ReadonlyRootfs: security.readOnlyRoot === true,
    SecurityOpt: [
      ...Object.entries(security.seLinux ?? {}).map(([part, value]) => `label=${part}:${value}`),
      ...noNewPrivileges === true ? ['no-new-privileges'] : [],
      ...unconfined === true ? ['seccomp=unconfined'] : [],
      ...seccompProfile === undefined ? [] : [`seccomp=${await readProfile(seccompProfile)}`],
      ...appArmor === 'runtime/default' ? [] : [`apparmor=${appArmor.replace(/^localhost\//, '')}`],
    ],
  };
}

/** An engine without AppArmor, such as a rootless one, would ignore the profile. */
async function requireAppArmor(docker: Dockerode): Promise<void> {
  const { SecurityOptions: options } = await docker.info() as { SecurityOptions?: string[] };
  if (options?.some((option) => option.startsWith('name=apparmor'))) return;
  throw new ConfigProblem('Cannot enforce AppArmor: the container engine runs without it');
}

/** The engine takes the profile itself, not its path. */
async function readProfile(path: string): Promise<string> {
  try {
    return JSON.stringify(JSON.parse(await readFile(path, 'utf8')));
  } catch (error) {
    const reason = error instanceof SyntaxError ? 'it is not valid JSON' : 'the file is missing or unreadable on this node';
    throw new Error(`cannot load seccomp profile "${path}": ${reason}`, { cause: error });
  }
}

async function userOf(docker: Dockerode, spec: ContainerSpec): Promise<string> {
  const { user, group, nonRoot } = spec.security ?? {};
  if (user !== undefined) {
    verifyNonRoot(spec, '');
    return group === undefined ? String(user) : `${user}:${group}`;
  }
  if (nonRoot !== true && group === undefined) return '';
  const { Config: { User: ofImage = '' } } = await docker.getImage(spec.image).inspect();
  const [name = ''] = ofImage.split(':');
  verifyNonRoot(spec, name);
  return group === undefined ? '' : `${name === '' ? '0' : name}:${group}`;
}
