// A service's user and privileges as a container's security context.

import { at } from '../../../../cluster/objects/fields.ts';
import { liveWorkloadOf, unlessEmpty } from './context.ts';
import type { ServiceContext } from './context.ts';
import { containerIn } from './deployed.ts';
import type { KnownConfig } from './deployed.ts';
import type { ComposeService } from './project.ts';

/** The names that mean the same in every image. */
const wellKnownIds: ReadonlyMap<string, number> = new Map([
  ['root', 0],
  ['nobody', 65_534],
  ['nogroup', 65_534],
]);

/** The names whose numbers only the image knows, as `user:NAME` or `group:NAME`. */
export function accountsNeeded(
  { user = '', group_add: groups = [] }: ComposeService,
  imageUser: string | undefined,
): string[] {
  const [name = '', group = ''] = isImageUser(user, imageUser) ? [] : user.split(':');
  return [['user', name], ...[group, ...groups].map((each) => ['group', String(each)])]
    .filter(([, each = '']) => !/^\d*$/.test(each) && !wellKnownIds.has(each))
    .map((pair) => pair.join(':'));
}

/** A name needs no number if it is the image's own user anyway. */
const isImageUser = (user: string, imageUser: string | undefined): boolean =>
  /^[a-z_][^:]*$/i.test(user) && !wellKnownIds.has(user) && imageUser === user;

/** `numbers` come from the image. */
export const idIn = (numbers: KnownConfig['accounts'], kind: 'user' | 'group', name: string): number | undefined =>
  /^\d+$/.test(name) ? Number(name) : (wellKnownIds.get(name) ?? numbers?.[`${kind}:${name}`]);

export function idOf(context: ServiceContext, key: string, kind: 'user' | 'group', name: string): number | undefined {
  const { configOf, isDraft } = context.surroundings,
    numbers = configOf?.(context.name)?.accounts;
  const id = idIn(numbers, kind, name);
  if (id === undefined && numbers !== undefined) context.refuse(key, `the image has no ${kind} "${name}"`);
  else if (id === undefined && !isDraft)
    context.refuse(
      key,
      `no node has read the image's ${kind}s, so "${name}" must be a number; \`id\` in the container prints it`,
    );
  return id;
}

export function securityContextOf(context: ServiceContext): object | undefined {
  const { user = '', privileged, read_only, cap_add, cap_drop, security_opt = [] } = context.service;
  const [runAsUser, runAsGroup] = (isImageUser(user, context.surroundings.configOf?.(context.name)?.user) ? '' : user)
    .split(':')
    .map((name, index) => (name === '' ? undefined : idOf(context, 'user', index === 0 ? 'user' : 'group', name)));
  const names = (list?: readonly string[]): string[] | undefined =>
    list?.map((name) => name.toUpperCase().replace(/^CAP_/, ''));
  return unlessEmpty({
    runAsUser: user.startsWith(':') ? namelessUserOf(context) : runAsUser,
    runAsGroup,
    privileged,
    readOnlyRootFilesystem: read_only,
    capabilities: unlessEmpty({ add: names(cap_add), drop: names(cap_drop) }),
    ...Object.assign({}, ...security_opt.map((option) => securityOption(context, option))),
  });
}

/**
 * `${UID}:${GID}` without those variables has no name, which to Docker means root. Release 0.5.0 took the image's user
 * instead, and that is not worth a restart.
 */
function namelessUserOf(context: ServiceContext): 0 | undefined {
  const { renews, configOf } = context.surroundings;
  const live = liveWorkloadOf(context.surroundings, context.name);
  if (live === undefined || renews || at(containerIn(live), 'securityContext.runAsUser') !== undefined) return 0;
  if (!/^(0|root|)(:|$)/.test(configOf?.(context.name)?.user ?? ''))
    context.warn('user', "an empty name means root, but the service keeps the image's user until --force-recreate");
  return undefined;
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
