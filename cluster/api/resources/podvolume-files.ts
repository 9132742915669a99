// Validates the files of configMap, secret, downwardAPI and projected volumes.

import { defaultTokenSeconds, descendingPathErrors } from '../../objects/volumes.ts';
import type { DownwardProjection, KeyProjection, TokenProjection, VolumeSources } from '../../objects/volumes.ts';
import { validateFieldRef } from './containervalidate.ts';
import { validateResourceFieldRef } from './resource-field.ts';
import { forbidden, invalid, invalidEach, required } from './validate.ts';
import type { Errors, Loose } from './validate.ts';

const fieldPaths = ['metadata.annotations', 'metadata.labels', 'metadata.name', 'metadata.namespace', 'metadata.uid'];

export function validateProjections(errors: Errors, volume: Loose<VolumeSources['projected']>, path: string): void {
  const seen = new Set<string>();
  for (const [i, source] of (volume.sources ?? []).entries()) {
    const at = `${path}.sources[${i}]`;
    const { configMap, secret, downwardAPI, serviceAccountToken, ...others } = source;
    for (const [kind, projection] of Object.entries({ configMap, secret })) {
      if (projection === undefined) continue;
      if (!projection.name) required(errors, `${at}.${kind}.name`);
      validateKeyFiles(errors, projection, `${at}.${kind}`);
    }
    if (downwardAPI) validateDownwardFiles(errors, downwardAPI, `${at}.downwardAPI`);
    if (serviceAccountToken) validateToken(errors, serviceAccountToken, `${at}.serviceAccountToken`);
    for (const kind of Object.keys(others)) forbidden(errors, `${at}.${kind}`, `${kind} is not supported by Shoal yet`);
    if (Object.keys(source).length > 1) forbidden(errors, at, 'may not specify more than 1 volume type per source');
    for (const { path: file = '' } of (configMap ?? secret ?? downwardAPI)?.items ?? []) {
      if (seen.has(file)) invalid(errors, path, (configMap ?? secret)?.name ?? file, 'conflicting duplicate paths');
      seen.add(file);
    }
  }
}

export function validateKeyFiles(errors: Errors, { items = [] }: Loose<KeyProjection>, path: string): void {
  for (const [i, item] of items.entries()) {
    if (!item.key) required(errors, `${path}.items[${i}].key`);
    validateFile(errors, item, `${path}.items[${i}]`);
  }
}

export function validateDownwardFiles(errors: Errors, { items = [] }: Loose<DownwardProjection>, path: string): void {
  for (const [i, item] of items.entries()) {
    const at = `${path}.items[${i}]`;
    const { fieldRef, resourceFieldRef } = item;
    validateFile(errors, item, at);
    if (fieldRef && resourceFieldRef) {
      invalid(errors, at, 'resource', 'fieldRef and resourceFieldRef can not be specified simultaneously');
    } else if (fieldRef) {
      validateFieldRef(errors, fieldRef, `${at}.fieldRef`, fieldPaths);
    } else if (resourceFieldRef) {
      if (!resourceFieldRef.containerName) required(errors, `${at}.resourceFieldRef.containerName`);
      validateResourceFieldRef(errors, resourceFieldRef, `${at}.resourceFieldRef`);
    } else {
      required(errors, at, 'one of fieldRef and resourceFieldRef is required');
    }
  }
}

export function validateMode(errors: Errors, mode: number | undefined, path: string): void {
  if (mode === undefined || (mode >= 0 && mode <= 0o777)) return;
  invalid(errors, path, mode, 'must be a number between 0 and 0777 (octal), both inclusive');
}

function validateToken(errors: Errors, token: Loose<TokenProjection>, path: string): void {
  const seconds = token.expirationSeconds ?? defaultTokenSeconds;
  const at = `${path}.expirationSeconds`;
  if (seconds < 600) invalid(errors, at, seconds, 'may not specify a duration less than 10 minutes');
  if (seconds > 2 ** 32) invalid(errors, at, seconds, 'may not specify a duration larger than 2^32 seconds');
  validateFile(errors, token, path);
}

function validateFile(errors: Errors, file: Loose<{ path: string; mode: number }>, at: string): void {
  const { path = '', mode } = file;
  if (path === '') required(errors, `${at}.path`);
  invalidEach(errors, `${at}.path`, path, descendingPathErrors(path));
  // The atomic writer reserves these names.
  if (/^\.\.[^/]/.test(path)) invalid(errors, `${at}.path`, path, "must not start with '..'");
  validateMode(errors, mode, `${at}.mode`);
}
