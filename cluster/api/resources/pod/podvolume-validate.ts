// Validates a pod's volumes. The messages are those of Kubernetes.

import type { PodSpec } from '../../../objects/types.ts';
import { nameErrors } from '../shared/names.ts';
import { validateVolumeMounts } from './podvolume-mounts.ts';
import { duplicate, invalidEach, oneOf, required } from '../shared/validate.ts';
import type { Errors, Loose } from '../shared/validate.ts';
import { validateVolumeSource } from '../volume-types/list.ts';

export function validatePodVolumes(errors: Errors, spec: Loose<PodSpec>, path: string): void {
  const names = new Set<string>();
  for (const [i, volume] of (spec.volumes ?? []).entries()) {
    const at = `${path}.volumes[${i}]`;
    const { name = '' } = volume;
    validateVolumeSource(errors, volume, at);
    if (name === '') required(errors, `${at}.name`);
    else if (names.has(name)) duplicate(errors, `${at}.name`, name);
    else invalidEach(errors, `${at}.name`, name, nameErrors(name, 'label'));
    names.add(name);
  }
  validateVolumeMounts(errors, spec, 'containers', path);
  validateVolumeMounts(errors, spec, 'initContainers', path);
  const policy = spec.securityContext?.fsGroupChangePolicy;
  if (policy !== undefined) {
    oneOf(errors, `${path}.securityContext.fsGroupChangePolicy`, policy, ['Always', 'OnRootMismatch']);
  }
}
