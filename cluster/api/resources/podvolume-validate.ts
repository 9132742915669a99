// Validates a pod's volumes. The messages are those of Kubernetes.

import { compareQuantities, quantityFormatMessage } from '../../objects/quantity.ts';
import type { ObjectMeta, PodSpec } from '../../objects/types.ts';
import { pathSegments } from '../../objects/volumes.ts';
import type { Volume, VolumeSources } from '../../objects/volumes.ts';
import { nameErrors, validateAnnotations, validateLabels } from './names.ts';
import { claimWithSpec } from './podvolume-defaults.ts';
import { validateDownwardFiles, validateKeyFiles, validateMode, validateProjections } from './podvolume-files.ts';
import { validateVolumeMounts } from './podvolume-mounts.ts';
import { duplicate, forbidden, invalid, invalidEach, notSupported, oneOf, required } from './validate.ts';
import type { Errors, Loose } from './validate.ts';
import { persistentVolumeClaim } from './volumes.ts';

export function validatePodVolumes(errors: Errors, spec: Loose<PodSpec>, path: string): void {
  const names = new Set<string>();
  for (const [i, volume] of (spec.volumes ?? []).entries()) {
    const at = `${path}.volumes[${i}]`;
    const { name = '' } = volume;
    validateSource(errors, volume, at);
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

type Validator<Name extends keyof VolumeSources> =
  (errors: Errors, source: Loose<VolumeSources[Name]>, path: string) => void;

const hostPathTypes = ['', 'BlockDevice', 'CharDevice', 'Directory', 'DirectoryOrCreate', 'File', 'FileOrCreate', 'Socket'];

const validators: { readonly [Name in keyof VolumeSources]: Validator<Name> } = {
  emptyDir(errors, { medium = '', sizeLimit = '0' }, path) {
    if (medium !== '' && medium !== 'Memory') {
      forbidden(errors, `${path}.medium`, `medium ${JSON.stringify(medium)} is not supported by Shoal yet`);
    }
    const sign = compareQuantities(String(sizeLimit), '0');
    if (sign === null) invalid(errors, `${path}.sizeLimit`, sizeLimit, quantityFormatMessage);
    else if (sign < 0) forbidden(errors, `${path}.sizeLimit`, 'SizeLimit field must be a valid resource quantity');
  },
  configMap(errors, source, path) {
    if (!source.name) required(errors, `${path}.name`);
    validateKeyFiles(errors, source, path);
  },
  secret(errors, source, path) {
    if (!source.secretName) required(errors, `${path}.secretName`);
    validateKeyFiles(errors, source, path);
  },
  downwardAPI: validateDownwardFiles,
  projected: validateProjections,
  hostPath(errors, { path: hostPath = '', type = '' }, path) {
    if (hostPath === '') required(errors, `${path}.path`);
    if (pathSegments(hostPath).includes('..')) invalid(errors, `${path}.path`, hostPath, "must not contain '..'");
    if (!hostPathTypes.includes(type)) notSupported(errors, `${path}.type`, type, hostPathTypes);
  },
  nfs(errors, { server, path: exported = '' }, path) {
    if (!server) required(errors, `${path}.server`);
    if (exported === '') required(errors, `${path}.path`);
    if (!exported.startsWith('/')) invalid(errors, `${path}.path`, exported, 'must be an absolute path');
  },
  persistentVolumeClaim(errors, { claimName }, path) {
    if (!claimName) required(errors, `${path}.claimName`);
  },
  ephemeral(errors, { volumeClaimTemplate: template }, path) {
    const at = `${path}.volumeClaimTemplate`;
    if (template === undefined) return required(errors, at);
    const { labels, annotations, ...rest }: Partial<ObjectMeta> = template.metadata ?? {};
    validateLabels(errors, `${at}.metadata.labels`, labels);
    validateAnnotations(errors, `${at}.metadata.annotations`, annotations);
    for (const [field, value] of Object.entries(rest)) {
      if (value) forbidden(errors, `${at}.metadata.${field}`, 'cannot be set');
    }
    for (const cause of persistentVolumeClaim.validate(claimWithSpec(template.spec), null)) {
      errors.push({ ...cause, field: `${at}.${cause.field}` });
    }
  },
};

function validateSource(errors: Errors, volume: Loose<Volume>, path: string): void {
  const [type, ...others] = Object.keys(volume).filter((field) => field !== 'name') as (keyof VolumeSources)[];
  if (type === undefined) return required(errors, path, 'must specify a volume type');
  for (const other of others) forbidden(errors, `${path}.${other}`, 'may not specify more than 1 volume type');
  const at = `${path}.${type}`;
  if (!Object.hasOwn(validators, type)) return forbidden(errors, at, `volumes.${type} is not supported by Shoal yet`);
  const source = volume[type] ?? {};
  if ('defaultMode' in source) validateMode(errors, source.defaultMode, `${at}.defaultMode`);
  (validators[type] as Validator<typeof type>)(errors, source, at);
}
