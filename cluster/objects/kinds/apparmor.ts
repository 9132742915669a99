// Finds a container's AppArmor profile, which a pod can name in a field or in the older annotation.

import type { Loose } from '../values/json.ts';
import type { AppArmorProfile, Container, PodTemplateSpec } from '../types.ts';

/** A profile, as the annotation spells it. */
export type AppArmorName = 'runtime/default' | 'unconfined' | `localhost/${string}`;

export const appArmorPrefix = 'container.apparmor.security.beta.kubernetes.io/';

/** The container's field comes first, then its annotation, then the pod's field. */
export function appArmorOf({ metadata, spec }: PodTemplateSpec, container: Container): AppArmorName | undefined {
  const annotated = metadata?.annotations?.[appArmorPrefix + container.name] ?? '';
  return (
    appArmorName(container.securityContext?.appArmorProfile) ??
    (isAppArmorName(annotated) ? annotated : appArmorName(spec.securityContext?.appArmorProfile))
  );
}

export const needsAppArmor = (pod: PodTemplateSpec, container: Container): boolean =>
  (appArmorOf(pod, container) ?? 'unconfined') !== 'unconfined';

export const isAppArmorName = (text: string): text is AppArmorName =>
  /^(runtime\/default|unconfined|localhost\/\S.*)$/.test(text);

export function appArmorName(profile: Loose<AppArmorProfile> | undefined): AppArmorName | undefined {
  switch (profile?.type) {
    case 'RuntimeDefault':
      return 'runtime/default';
    case 'Unconfined':
      return 'unconfined';
    case 'Localhost':
      return `localhost/${profile.localhostProfile}`;
    default:
      return undefined;
  }
}
