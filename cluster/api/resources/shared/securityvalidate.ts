// What makes the security contexts of a pod and its containers valid.
// Source: Kubernetes, pkg/apis/core/validation (ValidateSecurityContext, ValidatePodSecurityContext).

import type { ContainerSecurityContext, PodSecurityContext, SeccompProfile } from '../../../objects/types.ts';
import { int32Max, invalid, notSupported, rangeMessage, required } from './validate.ts';
import type { Errors, Loose } from './validate.ts';
import { validateAppArmorProfile } from './apparmor.ts';

const idMessage = rangeMessage(0, int32Max);

export function validatePodSecurity(
  errors: Errors, context: Loose<PodSecurityContext> | undefined, path: string,
): void {
  if (context === undefined) return;
  for (const name of ['runAsUser', 'runAsGroup', 'fsGroup'] as const) {
    validateId(errors, `${path}.${name}`, context[name]);
  }
  for (const [i, id] of (context.supplementalGroups ?? []).entries()) {
    validateId(errors, `${path}.supplementalGroups[${i}]`, id);
  }
  validateSeccomp(errors, context.seccompProfile, `${path}.seccompProfile`);
  validateAppArmorProfile(errors, context.appArmorProfile, `${path}.appArmorProfile`);
}

export function validateContainerSecurity(
  errors: Errors, context: Loose<ContainerSecurityContext> | undefined, path: string,
): void {
  if (context === undefined) return;
  validateId(errors, `${path}.runAsUser`, context.runAsUser);
  validateId(errors, `${path}.runAsGroup`, context.runAsGroup);
  validateSeccomp(errors, context.seccompProfile, `${path}.seccompProfile`);
  validateAppArmorProfile(errors, context.appArmorProfile, `${path}.appArmorProfile`);
  if (context.allowPrivilegeEscalation !== false) return;
  const none = 'cannot set `allowPrivilegeEscalation` to false and';
  if (context.privileged === true) invalid(errors, path, context, `${none} \`privileged\` to true`);
  if (context.capabilities?.add?.includes('CAP_SYS_ADMIN') === true) {
    invalid(errors, path, context, `${none} \`capabilities.Add\` CAP_SYS_ADMIN`);
  }
}

function validateId(errors: Errors, path: string, id: number | undefined): void {
  if (id !== undefined && (id < 0 || id > int32Max)) invalid(errors, path, id, idMessage);
}

const seccompTypes = ['Localhost', 'RuntimeDefault', 'Unconfined'];

function validateSeccomp(errors: Errors, profile: Loose<SeccompProfile> | undefined, path: string): void {
  if (profile === undefined) return;
  const { type = '', localhostProfile } = profile;
  if (type === '') required(errors, `${path}.type`, 'type is required when seccompProfile is set');
  else if (!seccompTypes.includes(type)) notSupported(errors, `${path}.type`, type, seccompTypes);
  else if (type === 'Localhost' && localhostProfile === undefined) {
    required(errors, `${path}.localhostProfile`, 'must be set when seccomp type is Localhost');
  } else if (type !== 'Localhost' && localhostProfile !== undefined) {
    invalid(errors, `${path}.localhostProfile`, localhostProfile,
      'can only be set when seccomp type is Localhost');
  } else if (localhostProfile?.startsWith('/')) {
    invalid(errors, `${path}.localhostProfile`, localhostProfile, 'must be a relative path');
  } else if (localhostProfile?.split('/').includes('..')) {
    invalid(errors, `${path}.localhostProfile`, localhostProfile, "must not contain '..'");
  }
}
