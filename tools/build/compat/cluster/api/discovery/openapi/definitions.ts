// Definitions are now made when a document needs them.

import { makeDefinitions } from '../../../../../../../cluster/api/discovery/openapi/definitions.ts';
import { definitionNames } from '../../../../../../../cluster/api/kinds/table.ts';
import type { Descriptions } from '../../../../../../../cluster/protocol/request.ts';

export function* makeAhead(descriptions: Descriptions): Generator<void> {
  for (const generation of [3, 2] as const) yield* makeDefinitions(definitionNames(), generation, descriptions);
}
