// Finds the names of images in manifests, and the rules that match them.

import { RE2JS } from 're2js';
import { listAt, textAt } from '../../../cluster/objects/fields.ts';
import type { ObjectInput } from '../../../sdk/client.ts';
import type { Manifest } from './manifests.ts';
import type { ImageRule } from './schema.ts';
import { podSpecPathOf } from './surroundings/objects.ts';

const containerLists = ['initContainers', 'containers'];
/** Shoal's own image that fills a new volume. */
const moverPrefix = 'shoal.dev/mover:';

export const imagesIn = (manifests: readonly Manifest[]): string[] =>
  manifests.flatMap(({ object }) =>
    containerPaths(object).flatMap((path) => listAt(object, path).map((each) => textAt(each, 'image'))),
  );

/** The fields of a workload that list containers. */
export function containerPaths(object: ObjectInput): string[] {
  const specPath = podSpecPathOf(object);
  if (specPath === undefined) return [];
  return containerLists.map((list) => `${specPath}.${list}`).filter((path) => listAt(object, path).length > 0);
}

/** The first rule that says what the containers of this image run. No wildcard may replace the mover. */
export function sourceRuleOf(rules: readonly ImageRule[], name: string): ImageRule | undefined {
  if (name.startsWith(moverPrefix)) return undefined;
  return rules.find(
    ({ match, program, image, executable }) =>
      (program ?? image ?? executable) !== undefined && patternOf(match).matches(name),
  );
}

/** `nginx` also matches `nginx:1.27` and `nginx@sha256:…`. */
export const patternOf = (glob: string): RE2JS =>
  RE2JS.compile(
    `${glob
      .split('*')
      .map((part) => RE2JS.quote(part))
      .join('.*')}([:@][^/]*)?`,
  );
