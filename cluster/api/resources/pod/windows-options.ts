// A manifest for both Linux and Windows may carry `windowsOptions`. As on a Linux kubelet, they have no effect here.

import { eachAt, textAt } from '../../../objects/fields.ts';
import { isEmpty } from '../shared/unsupported.ts';
import { forbidden } from '../shared/validate.ts';
import type { Errors } from '../shared/validate.ts';

const owners = ['', 'initContainers[].', 'containers[].', 'ephemeralContainers[].'];

/** The paths, within a pod's spec, of the Windows options that set anything. */
function windowsOptionsIn(spec: unknown): string[] {
  const paths: string[] = [];
  for (const owner of owners) {
    eachAt(spec, `${owner}securityContext.windowsOptions`, (options, path) => {
      if (!isEmpty(options)) paths.push(path);
    });
  }
  return paths;
}

export function validateWindowsOptions(errors: Errors, spec: unknown, path: string): void {
  if (textAt(spec, 'os.name') !== 'linux') return;
  for (const options of windowsOptionsIn(spec))
    forbidden(errors, `${path}.${options}`, 'windows options cannot be set for a linux pod');
}
