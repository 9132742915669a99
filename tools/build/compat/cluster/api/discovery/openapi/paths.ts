// Path items are now made a few at a time.

import type { Document, Generation } from '../../../../../../../cluster/api/discovery/openapi/definitions.ts';
import { pathMakers } from '../../../../../../../cluster/api/discovery/openapi/paths.ts';
import type { GroupVersion } from '../../../../../../../cluster/api/routing/registry.ts';

export function pathsOf(each: GroupVersion, generation: Generation): readonly (readonly [string, Document])[] {
  return pathMakers(each, generation).map(([path, make]) => [path, make()]);
}
