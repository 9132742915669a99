// Makes sure that the fields of a manifest have their types, and finds the field that an error of the API is about.

import { conform } from '../../../../cluster/api/decoding/decode.ts';
import { builtIn } from '../../../../cluster/api/routing/registry.ts';
import { at } from '../../../../cluster/objects/fields.ts';
import type { Json } from '../../../../cluster/objects/values/json.ts';
import type { YamlPath } from '../../../../cluster/objects/values/yaml.ts';
import { isProblem } from '../../../../cluster/protocol/status.ts';
import { ApiError } from '../../../../sdk/client.ts';
import type { ObjectInput } from '../../../../sdk/client.ts';
import { BadInput } from '../../../world/artefact.ts';
import { isDumped } from '../manifests.ts';
import type { Manifest } from '../manifests.ts';

/**
 * Throws `BadInput` if a field has the wrong type. The result has none of the nulls that templates leave, no
 * namespace on a cluster-scoped kind, and in a dump no fields of a newer Kubernetes.
 */
export function wellFormed(manifest: Manifest): Manifest {
  const { object, locate } = manifest;
  const resource = builtIn.byKind(object.apiVersion, object.kind);
  if (resource === null || object.kind === 'CustomResourceDefinition') return manifest;
  const metadata = { ...object.metadata, ...(!resource.namespaced && { namespace: undefined }) };
  const value = JSON.parse(JSON.stringify({ ...object, metadata }, withoutNull)) as Json;
  const decoded = conform({ value, duplicates: [] }, resource.schema, object.kind, resource.version);
  if (isProblem(decoded))
    throw new BadInput(
      `${locate(fieldAtFault(new ApiError(422, decoded.problem), object))}: ${decoded.problem.message}`,
    );
  return { ...manifest, object: (isDumped(manifest) ? decoded.value : value) as unknown as ObjectInput };
}

/** In a map of strings, Kubernetes reads null as the empty string. */
function withoutNull(key: string, value: unknown): unknown {
  if (Array.isArray(value)) return value.filter((item) => item !== null);
  if (!/^(data|stringData|labels|matchLabels)$/.test(key) || typeof value !== 'object' || value === null)
    return value ?? undefined;
  return Object.fromEntries(Object.entries(value).map(([name, text]) => [name, text ?? '']));
}

export function fieldAtFault({ reason, details, message }: ApiError, object: unknown): YamlPath {
  if (reason === 'NoKindMatch') return ['kind'];
  const named = /unknown field "([^"]+)"|struct field \w*\.(\S+)| \.(\S+): /.exec(message)?.slice(1).find(Boolean);
  const cause = details?.causes?.[0]?.field;
  const steps = ((cause === 'patch' ? named : cause) ?? named ?? '').match(/(?<=\[)[^\]]+|[^.[\]]+/g) ?? [];
  let value = object;
  return steps.map((step) => {
    const key = Array.isArray(value) ? indexIn(value, step) : step;
    value = (value as Record<string, unknown> | null)?.[key];
    return key;
  });
}

/** The API names an item of a list by its position, or by its key: `name="web"`. */
function indexIn(items: readonly unknown[], step: string): string | number {
  const [, key, wanted] = /^(\w+)="?([^",]*)/.exec(step) ?? [];
  const index = key === undefined ? Number(step) : items.findIndex((item) => String(at(item, key)) === wanted);
  return index >= 0 ? index : step;
}
