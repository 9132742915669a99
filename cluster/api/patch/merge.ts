// JSON Merge Patch (RFC 7386): null takes a field away, objects merge, everything else replaces.

import { isObject } from '../../objects/values/json.ts';
import type { Json } from '../../objects/values/json.ts';

export function mergePatch(target: Json | undefined, patch: Json): Json {
  if (!isObject(patch)) return patch;
  const result = new Map(Object.entries(isObject(target) ? target : {}));
  for (const [name, value] of Object.entries(patch)) {
    if (value === null) result.delete(name);
    else result.set(name, mergePatch(result.get(name), value));
  }
  return Object.fromEntries(result);
}
