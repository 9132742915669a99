// Validates the volume mounts of a pod's containers.

import type { Container, PodSpec } from '../../../objects/types.ts';
import { descendingPathErrors } from '../../../objects/volumes.ts';
import type { VolumeMount } from '../../../objects/volumes.ts';
import { forbidden, invalid, invalidEach, oneOf, required } from '../shared/validate.ts';
import type { Errors, Loose } from '../shared/validate.ts';

export function validateVolumeMounts(
  errors: Errors,
  spec: Loose<PodSpec>,
  list: 'containers' | 'initContainers' | 'ephemeralContainers',
  path: string,
): void {
  const volumes = new Set(spec.volumes?.map(({ name }) => name));
  for (const [i, container] of (spec[list] ?? []).entries()) {
    const { volumeMounts = [], securityContext } = container;
    validateDevices(errors, spec, container, `${path}.${list}[${i}].volumeDevices`);
    const mountPaths = new Set<string>();
    for (const [j, mount] of volumeMounts.entries()) {
      const at = `${path}.${list}[${i}].volumeMounts[${j}]`;
      const { name = '', mountPath = '' } = mount;
      if (name === '') required(errors, `${at}.name`);
      else if (!volumes.has(name)) {
        errors.push({
          reason: 'FieldValueNotFound',
          field: `${at}.name`,
          message: `Not found: ${JSON.stringify(name)}`,
        });
      }
      if (mountPath === '') required(errors, `${at}.mountPath`);
      else if (mountPaths.has(mountPath)) invalid(errors, `${at}.mountPath`, mountPath, 'must be unique');
      mountPaths.add(mountPath);
      validateSubPath(errors, mount, at, list === 'ephemeralContainers');
      validateOptions(errors, mount, at, securityContext?.privileged === true);
    }
  }
}

function validateDevices(
  errors: Errors,
  spec: Loose<PodSpec>,
  { volumeDevices = [], volumeMounts = [] }: Loose<Container>,
  path: string,
): void {
  for (const [i, { name = '', devicePath = '' }] of volumeDevices.entries()) {
    const at = `${path}[${i}]`,
      earlier = volumeDevices.slice(0, i),
      volume = spec.volumes?.find((each) => each.name === name);
    if (name === '') required(errors, `${at}.name`);
    else if (earlier.some((each) => each.name === name)) invalid(errors, `${at}.name`, name, 'must be unique');
    else if (volume === undefined) {
      errors.push({ reason: 'FieldValueNotFound', field: `${at}.name`, message: `Not found: ${JSON.stringify(name)}` });
    } else if (volume.persistentVolumeClaim === undefined && volume.ephemeral === undefined) {
      invalid(
        errors,
        `${at}.name`,
        name,
        'can only use volume source type of PersistentVolumeClaim or Ephemeral for block mode',
      );
    } else if (volumeMounts.some((each) => each.name === name))
      invalid(errors, `${at}.name`, name, 'must not already exist in volumeMounts');

    const wrongPath = (detail: string): void => invalid(errors, `${at}.devicePath`, devicePath, detail);
    if (devicePath === '') required(errors, `${at}.devicePath`);
    else if (earlier.some((each) => each.devicePath === devicePath)) wrongPath('must be unique');
    else if (devicePath.split('/').includes('..')) wrongPath("can not contain backsteps ('..')");
    else if (volumeMounts.some(({ mountPath }) => mountPath === devicePath))
      wrongPath('must not already exist as a path in volumeMounts');
  }
}

function validateSubPath(errors: Errors, mount: Loose<VolumeMount>, path: string, ephemeral: boolean): void {
  if (mount.subPath && mount.subPathExpr) {
    invalid(errors, `${path}.subPathExpr`, mount.subPathExpr, 'subPathExpr and subPath are mutually exclusive');
  }
  for (const field of ['subPath', 'subPathExpr'] as const) {
    const value = mount[field];
    if (!value) continue;
    invalidEach(errors, `${path}.${field}`, value, descendingPathErrors(value));
    if (ephemeral) forbidden(errors, `${path}.${field}`, 'cannot be set for an Ephemeral Container');
  }
}

function validateOptions(errors: Errors, mount: Loose<VolumeMount>, path: string, privileged: boolean): void {
  const { mountPropagation = 'None', recursiveReadOnly = 'Disabled' } = mount;
  oneOf(errors, `${path}.mountPropagation`, mountPropagation, ['Bidirectional', 'HostToContainer', 'None']);
  if (mountPropagation === 'Bidirectional' && !privileged) {
    forbidden(
      errors,
      `${path}.mountPropagation`,
      'Bidirectional mount propagation is available only to privileged containers',
    );
  }
  const at = `${path}.recursiveReadOnly`;
  oneOf(errors, at, recursiveReadOnly, ['Disabled', 'Enabled', 'IfPossible']);
  if (recursiveReadOnly === 'Disabled') return;
  if (!mount.readOnly) forbidden(errors, at, 'may only be specified when readOnly is true');
  if (mountPropagation !== 'None') {
    forbidden(errors, at, 'may only be specified when mountPropagation is None or not specified');
  }
}
