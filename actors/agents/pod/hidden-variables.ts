// Reads the values that `shoal deploy` has kept out of a container's probes and hooks.

import { decodeBase64 } from '../../../cluster/api/resources/shared/base64.ts';
import { hiddenPrefix } from '../../../cluster/objects/records/projects/hidden-values.ts';
import type { HiddenVariables } from '../../../cluster/objects/records/projects/hidden-values.ts';
import type { Container, Secret } from '../../../cluster/objects/types.ts';

export function hiddenVariablesOf(
  container: Container | undefined,
  secretNamed: (name: string) => Secret | null,
): HiddenVariables {
  const entries = (container?.envFrom ?? [])
    .flatMap(({ secretRef }) =>
      secretRef === undefined ? [] : Object.entries(secretNamed(secretRef.name)?.data ?? {}),
    )
    .filter(([name]) => name.startsWith(hiddenPrefix));
  const decoder = new TextDecoder('utf-8', { ignoreBOM: true });
  return Object.fromEntries(entries.map(([name, data]) => [name, decoder.decode(decodeBase64(data) ?? undefined)]));
}
