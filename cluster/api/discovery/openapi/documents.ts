// The OpenAPI documents, in slices: with many custom kinds, one takes seconds to make. Each part is made when it is
// first sent, and kept for as long as its kind stays the same.

import { concatBytes } from '@noble/hashes/utils.js';
import { limits } from '../../../limits.ts';
import { memoize } from '../../../memoize.ts';
import type { Descriptions, Slices } from '../../../protocol/request.ts';
import { definitionOf } from '../../kinds/table.ts';
import { versionInfo } from '../../model/version.ts';
import type { GroupVersion, Registry } from '../../routing/registry.ts';
import { documentPart } from './binary.ts';
import { customNames, customTexts } from './custom.ts';
import { definitionsOf, makeDefinitions } from './definitions.ts';
import type { Document, Generation } from './definitions.ts';
import { namesOfPaths, pathMakers } from './paths.ts';

export const info = { title: 'Kubernetes', version: versionInfo.gitVersion };
const security = { BearerToken: { type: 'apiKey', name: 'authorization', in: 'header' } };
const headV2 = { swagger: '2.0', info, securityDefinitions: security, security: [{ BearerToken: [] }] };

export function* documentV3(each: GroupVersion, descriptions: Descriptions | null): Slices {
  yield `${JSON.stringify({ openapi: '3.0.0', info }).slice(0, -1)},"paths":{`;
  yield* withCommas(pathBatches([each], 3).map(pathsText));
  yield '},"components":{"schemas":{';
  yield* withCommas(definitionBatches([each], 3, descriptions).map(definitionsText));
  yield `},"securitySchemes":${JSON.stringify(security)}}}\n`;
}

export function* documentV2(registry: Registry, descriptions: Descriptions | null): Slices {
  const groups = registry.groupVersions();
  yield `${JSON.stringify(headV2).slice(0, -1)},"paths":{`;
  yield* withCommas(pathBatches(groups, 2).map(pathsText));
  yield '},"definitions":{';
  yield* withCommas(definitionBatches(groups, 2, descriptions).map(definitionsText));
  yield '}}\n';
}

export function* documentV2Binary(registry: Registry, descriptions: Descriptions | null): Slices<Uint8Array> {
  const groups = registry.groupVersions();
  yield documentPart(headV2);
  yield* pathBatches(groups, 2).map(pathsBinary);
  for (const batch of definitionBatches(groups, 2, descriptions)) yield concatBytes(...batch.map(definitionPart));
}

/** Joins runs of an object's members, of which some may be empty. */
function* withCommas(runs: Iterable<string>): Slices {
  let comma = '';
  for (const run of runs) {
    yield run === '' ? '' : comma + run;
    if (run !== '') comma = ',';
  }
}

type PathBatch = ReturnType<typeof pathMakers>;

function* pathBatches(groups: readonly GroupVersion[], generation: Generation): Generator<PathBatch, void, void> {
  for (const each of groups) yield* batchesOf[generation](each);
}

const batching = (generation: Generation) =>
  memoize((each: GroupVersion): readonly PathBatch[] => [
    ...Map.groupBy(pathMakers(each, generation), (_, at) => Math.floor(at / limits.slicePathsMax)).values(),
  ]);
const batchesOf = { 2: batching(2), 3: batching(3) };

const pathsIn = (batch: PathBatch): Document => Object.fromEntries(batch.map(([path, make]) => [path, make()]));
const pathsText = memoize((batch: PathBatch) => JSON.stringify(pathsIn(batch)).slice(1, -1));
const pathsBinary = memoize((batch: PathBatch) => documentPart({ paths: pathsIn(batch) }));

type Definition = readonly [name: string, text: string];

const definitionsText = (batch: readonly Definition[]): string =>
  batch.map(([name, text]) => `${JSON.stringify(name)}:${text}`).join(',');

/** All definitions that these groups need, sorted by name, about one slice at a time. A batch may be empty. */
function* definitionBatches(
  groups: readonly GroupVersion[],
  generation: Generation,
  descriptions: Descriptions | null,
): Generator<readonly Definition[], void, void> {
  const makers = new Map<string, () => string>();
  for (const resource of groups.flatMap(({ kinds }) => kinds)) {
    customNames(resource).forEach((name, at) =>
      makers.set(name, () => customTexts(resource, generation, descriptions)[at]?.[1] ?? '{}'),
    );
  }
  const builtIn = new Set(groups.flatMap(namesOfPaths).filter((name) => !makers.has(name)));
  yield* makeDefinitions([...builtIn], generation, descriptions).map(() => []);
  for (const [name, text] of definitionsOf([...builtIn], generation, descriptions)) makers.set(name, () => text);
  let batch: Definition[] = [],
    size = 0;
  for (const [name, make] of [...makers].sort(([a], [b]) => (a < b ? -1 : 1))) {
    const text = make();
    batch.push([name, text]);
    size += text.length;
    if (size < limits.sliceCharsMax) continue;
    yield batch;
    batch = [];
    size = 0;
  }
  yield batch;
}

/** Of the built-in definitions, by name. */
const definitionsBinary = new Map<string, { readonly text: string; readonly bytes: Uint8Array }>();

function definitionPart([name, text]: Definition): Uint8Array {
  const known = definitionsBinary.get(name);
  if (known?.text === text) return known.bytes;
  const bytes = documentPart({ definitions: { [name]: JSON.parse(text) as Document } });
  if (definitionOf(name) !== null) definitionsBinary.set(name, { text, bytes });
  return bytes;
}
