// Validates the kernel namespaces that a pod shares, and the parameters that it sets in them.

import { sysctlNamespace } from '../../../objects/values/sysctls.ts';
import type { PodSpec } from '../../../objects/types.ts';
import { duplicate, forbidden, invalid, required } from '../shared/validate.ts';
import type { Errors, Loose } from '../shared/validate.ts';

const segment = '[a-z0-9]([-_a-z0-9]*[a-z0-9])?';
const nameFormat = `^(${segment}[\\./])*${segment}$`;
const namePattern = new RegExp(nameFormat),
  nameLengthMax = 253;
const hostFields = { net: 'hostNetwork', ipc: 'hostIPC' } as const;

export function validateNamespaces(errors: Errors, spec: Loose<PodSpec>, path: string): void {
  if (spec.hostPID === true && spec.shareProcessNamespace === true) {
    invalid(errors, `${path}.shareProcessNamespace`, true, 'ShareProcessNamespace and HostPID cannot both be enabled');
  }
  if (spec.hostUsers === false) validateOwnUsers(errors, spec, path);
  const seen = new Set<string>();
  for (const [i, { name = '' }] of (spec.securityContext?.sysctls ?? []).entries()) {
    const at = `${path}.securityContext.sysctls[${i}].name`;
    if (name === '') required(errors, at);
    else if (name.length > nameLengthMax || !namePattern.test(name)) {
      invalid(errors, at, name, `must have at most ${nameLengthMax} characters and match regex ${nameFormat}`);
    } else if (seen.has(name)) duplicate(errors, at, name);
    seen.add(name);
    const namespace = sysctlNamespace(name);
    if (namespace !== null && spec[hostFields[namespace]] === true) {
      invalid(errors, at, name, `may not be specified when '${hostFields[namespace]}' is true`);
    }
  }
}

function validateOwnUsers(errors: Errors, spec: Loose<PodSpec>, path: string): void {
  const message = 'when `hostUsers` is false';
  for (const field of ['hostNetwork', 'hostPID', 'hostIPC'] as const)
    if (spec[field] === true) forbidden(errors, `${path}.${field}`, message);
  for (const list of ['containers', 'initContainers'] as const) {
    for (const [i, { volumeDevices = [] }] of (spec[list] ?? []).entries()) {
      if (volumeDevices.length > 0) forbidden(errors, `${path}.${list}[${i}].volumeDevices`, message);
    }
  }
}
