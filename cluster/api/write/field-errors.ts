// Validates an object by its kind. The CEL rules of a custom kind may take long, so they run in slices.

import type { KubeObject, StatusCause } from '../../objects/types.ts';
import type { Wanted } from '../../protocol/call.ts';
import { compute } from '../../protocol/computations.ts';
import type { Writing } from '../model/writing.ts';

export function fieldErrors(
  { route: { resource }, context }: Pick<Writing, 'route' | 'context'>,
  object: KubeObject,
  old: KubeObject | null,
  subresource?: string,
): readonly StatusCause[] | Wanted {
  const { validating } = resource;
  if (validating === undefined) return resource.validate(object, old, subresource);
  const { namespace = '', name } = object.metadata;
  return compute(context, `rules ${namespace}/${name}`, [object, old], () => validating(object, old, subresource));
}
