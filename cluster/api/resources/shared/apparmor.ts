// Validates AppArmor profiles in security contexts and annotations, with Kubernetes' messages.

import { appArmorName, appArmorPrefix, isAppArmorName } from '../../../objects/kinds/apparmor.ts';
import type { AppArmorProfile, PodTemplateSpec } from '../../../objects/types.ts';
import { forbidden, invalid, oneOf, required, sortedEntries, tooLong } from './validate.ts';
import type { Errors, Loose } from './validate.ts';

type Template = Loose<PodTemplateSpec>;

/** PATH_MAX, without its terminator. */
const nameLengthMax = 4_095;

export function validateAppArmorProfile(
  errors: Errors,
  profile: Loose<AppArmorProfile> | undefined,
  path: string,
): void {
  if (profile === undefined) return;
  const { type, localhostProfile: name } = profile,
    namePath = `${path}.localhostProfile`;
  if (!type) return required(errors, `${path}.type`, 'type is required when appArmorProfile is set');
  oneOf(errors, `${path}.type`, type, ['Localhost', 'RuntimeDefault', 'Unconfined']);
  if (type !== 'Localhost') {
    if (name !== undefined) invalid(errors, namePath, name, 'can only be set when AppArmor type is Localhost');
  } else if (!name) required(errors, namePath, 'must be set when AppArmor type is Localhost');
  else if (name.trim() !== name) invalid(errors, namePath, name, 'must not be padded with whitespace');
  else if (name.length > nameLengthMax) tooLong(errors, namePath, nameLengthMax);
}

export function validateAppArmorAnnotations(errors: Errors, pod: Template): void {
  for (const [key, value] of annotationsOf(pod)) {
    const path = `metadata.annotations[${key}]`,
      name = key.slice(appArmorPrefix.length);
    const container = [...(pod.spec?.initContainers ?? []), ...(pod.spec?.containers ?? [])].find(
      (one) => one.name === name,
    );
    if (container === undefined) invalid(errors, path, name, 'container not found');
    if (!value) continue;
    if (!isAppArmorName(value)) invalid(errors, path, value, `invalid AppArmor profile name: ${JSON.stringify(value)}`);
    else if ((appArmorName(container?.securityContext?.appArmorProfile) ?? value) !== value) {
      forbidden(errors, path, 'apparmor type in annotation and field must match');
    }
  }
}

/** A changed annotation would change the profile at the container's next restart. */
export function validateAppArmorUpdate(errors: Errors, pod: Template, old: Template): void {
  const now = annotationsOf(pod),
    before = annotationsOf(old);
  for (const key of new Set([...before.keys(), ...now.keys()])) {
    if (now.get(key) === before.get(key)) continue;
    const change = before.has(key) ? 'remove or update' : 'add';
    forbidden(errors, `metadata.annotations[${key}]`, `may not ${change} AppArmor annotations`);
  }
}

const annotationsOf = ({ metadata }: Template): Map<string, string | undefined> =>
  new Map(sortedEntries(metadata?.annotations).filter(([key]) => key.startsWith(appArmorPrefix)));
