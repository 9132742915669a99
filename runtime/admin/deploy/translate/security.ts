// A service's user and privileges as a container's security context.

import { unlessEmpty } from './context.ts';
import type { ServiceContext } from './context.ts';

/** The names that mean the same in every image. */
const wellKnownIds: ReadonlyMap<string, number> = new Map([
  ['root', 0],
  ['nobody', 65_534],
  ['nogroup', 65_534],
]);

export function idOf(context: ServiceContext, key: string, name: string): number | undefined {
  const id = /^\d+$/.test(name) ? Number(name) : wellKnownIds.get(name);
  if (id === undefined)
    context.refuse(key, `pods need a number instead of "${name}"; \`id ${name}\` in the container prints it`);
  return id;
}

export function securityContextOf(context: ServiceContext): object | undefined {
  const { user = '', privileged, read_only, cap_add, cap_drop, security_opt = [] } = context.service;
  const { configOf, isDraft } = context.surroundings;
  // A name needs no number if it is the image's own user anyway.
  const isDefault =
    /^[a-z_][^:]*$/i.test(user) && !wellKnownIds.has(user) && (isDraft || configOf?.(context.name)?.user === user);
  const [runAsUser, runAsGroup] = (isDefault ? '' : user)
    .split(':')
    .map((name) => (name === '' ? undefined : idOf(context, 'user', name)));
  const names = (list?: readonly string[]): string[] | undefined =>
    list?.map((name) => name.toUpperCase().replace(/^CAP_/, ''));
  return unlessEmpty({
    runAsUser,
    runAsGroup,
    privileged,
    readOnlyRootFilesystem: read_only,
    capabilities: unlessEmpty({ add: names(cap_add), drop: names(cap_drop) }),
    ...Object.assign({}, ...security_opt.map((option) => securityOption(context, option))),
  });
}

function securityOption(context: ServiceContext, option: string): object {
  const [, name, value = 'true'] = /^([^:=]*)(?:[:=](.*))?$/.exec(option) ?? [];
  if (name === 'no-new-privileges') return value === 'true' ? { allowPrivilegeEscalation: false } : {};
  if (name === 'seccomp' && value === 'unconfined') return { seccompProfile: { type: 'Unconfined' } };
  if (name === 'label' && value === 'disable') return { seLinuxOptions: { type: 'spc_t' } };
  if (name === 'apparmor')
    return {
      appArmorProfile: value === 'unconfined' ? { type: 'Unconfined' } : { type: 'Localhost', localhostProfile: value },
    };
  context.refuse('security_opt', `${option} is not supported; remove it`);
  return {};
}
