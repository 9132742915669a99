// The seccomp and AppArmor profiles of a container, which depend on what its node has.

import { appArmorOf, needsAppArmor } from '../../../cluster/objects/kinds/apparmor.ts';
import type { Container, Pod } from '../../../cluster/objects/types.ts';
import type { ContainerSecurity } from '../../../cluster/ports.ts';
import type { KubeletSettings } from '../../core/kubelet-settings.ts';
import { containersOf, isEphemeral } from './context.ts';
import type { Verdict } from './context.ts';

const noAppArmor = 'Cannot enforce AppArmor: AppArmor is not enabled on the host';

export function profilesOf(
  pod: Pod,
  container: Container,
  { seccompRoot = '/var/lib/kubelet/seccomp', appArmor: enabled }: KubeletSettings,
): ContainerSecurity | { readonly error: string } {
  // The other containers were checked when the pod was admitted.
  if (!enabled && isEphemeral(pod, container.name) && needsAppArmor(pod, container)) return { error: noAppArmor };
  const appArmor = enabled ? appArmorOf(pod, container) : undefined,
    file = seccompFile(pod, container);
  return { ...(appArmor && { appArmor }), ...(file === undefined ? {} : { seccompProfile: `${seccompRoot}/${file}` }) };
}

export function appArmorRejection(pod: Pod, enabled: boolean): Verdict | null {
  if (enabled || !containersOf(pod).some((container) => needsAppArmor(pod, container))) return null;
  return { reason: 'AppArmor', message: noAppArmor };
}

export const needsProfile = (pod: Pick<Pod, 'spec'>, container: Container): boolean =>
  needsAppArmor(pod, container) || seccompFile(pod, container) !== undefined;

const seccompFile = ({ spec }: Pick<Pod, 'spec'>, { securityContext }: Container): string | undefined =>
  (securityContext?.seccompProfile ?? spec.securityContext?.seccompProfile)?.localhostProfile;
