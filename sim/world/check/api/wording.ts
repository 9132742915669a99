// How a change of an object is told to the API: as the whole object, or as a patch of each kind that clients
// send. And what of an object's fields its owner has said, others having filled in theirs.
//
// What always holds: all is worked out here from what was and what is to be, so that a bug in the product's
// patches can't hide from who compares the two.
// Source: Kubernetes, "Update API Objects in Place Using kubectl patch"; RFC 6902; RFC 7386.

import { sameContent } from '../../../../cluster/canonical.ts';

export type Fields = Readonly<Record<string, unknown>>;

/** A field that is said as it stands, or that has such fields; a list whose items go `by` one of theirs. */
export type Shape = 'plain' | { readonly of: Shapes; readonly by?: string };
export type Shapes = Readonly<Record<string, Shape>>;

const isFields = (value: unknown): value is Fields =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/** Of these fields, what the object says; lists in the order of their keys, and nothing that is empty. */
export function saidOf(shapes: Shapes, object: Fields): Fields {
  const said = (shape: Shape, value: unknown): unknown => {
    if (shape === 'plain') return value;
    if (!Array.isArray(value)) return isFields(value) ? saidOf(shape.of, value) : value;
    const items = (value as readonly Fields[]).map((item) => saidOf(shape.of, item));
    return items.sort((a, b) => (keyIn(shape, a) < keyIn(shape, b) ? -1 : 1));
  };
  const all = Object.entries(shapes).map(([name, shape]) => [name, said(shape, object[name])] as const);
  return Object.fromEntries(all.filter(([, value]) => value !== undefined && value !== null
    && (typeof value !== 'object' || Object.keys(value).length > 0)));
}

const keyIn = ({ by = '' }: { readonly by?: string }, item: Fields): string => String(item[by]);

export const wordings = ['whole', 'merge', 'strategic', 'restated', 'json'] as const;
export type Wording = (typeof wordings)[number];

export interface Told {
  readonly method: 'PUT' | 'PATCH';
  readonly patch?: 'merge' | 'strategic' | 'json';
  readonly body: unknown;
}

/** What to send so that an object says `after` instead of `before`. `head`: what a whole one begins with. */
export function toldAs(how: Wording, shapes: Shapes, head: Fields, before: Fields, after: Fields): Told {
  switch (how) {
    case 'whole': return { method: 'PUT', body: withHead(head, after) };
    case 'merge': return { method: 'PATCH', patch: 'merge', body: difference(before, after, null, false) };
    case 'strategic': case 'restated':
      return { method: 'PATCH', patch: how === 'restated' ? 'strategic' : how,
        body: difference(before, after, shapes, how === 'restated') };
    case 'json': return { method: 'PATCH', patch: 'json', body: steps('', before, after) };
  }
}

/** The whole object: `metadata` is in both. */
export const withHead = (head: Fields, said: Fields): Fields =>
  ({ ...head, ...said, metadata: { ...head['metadata'] as Fields, ...said['metadata'] as Fields } });

const namesIn = (before: Fields, after: Fields): readonly string[] =>
  [...new Set([...Object.keys(before), ...Object.keys(after)])]
    .filter((name) => !sameContent(before[name], after[name]));

/** A patch: null takes a field away. With `shapes`, lists are told item by item; `restates`: as a whole. */
function difference(before: Fields, after: Fields, shapes: Shapes | null, restates: boolean): Fields {
  return Object.fromEntries(namesIn(before, after).map((name) => {
    const old = before[name], next = after[name] ?? null, shape = shapes?.[name] ?? 'plain';
    const below = shape === 'plain' ? null : shape.of;
    if (isFields(old) && isFields(next)) return [name, difference(old, next, below, restates)];
    if (shape === 'plain' || shape.by === undefined || !Array.isArray(old)) return [name, next];
    const items = (next ?? []) as readonly Fields[];
    return [name, restates ? [...items, { $patch: 'replace' }] : itemsOf(old, items, shape.by, shape.of)];
  }));
}

function itemsOf(
  before: readonly Fields[], after: readonly Fields[], by: string, shapes: Shapes,
): readonly Fields[] {
  const find = (items: readonly Fields[], like: Fields): Fields | undefined =>
    items.find((item) => item[by] === like[by]);
  const gone = before.filter((item) => find(after, item) === undefined);
  const changed = after.filter((item) => !sameContent(find(before, item), item));
  return [
    ...gone.map((item) => ({ [by]: item[by], $patch: 'delete' })),
    ...changed.map((item) => {
      const old = find(before, item);
      return old === undefined ? item : { [by]: item[by], ...difference(old, item, shapes, false) };
    }),
  ];
}

/** The operations of a JSON patch; lists are replaced as a whole. */
function steps(path: string, before: Fields, after: Fields): readonly Fields[] {
  return namesIn(before, after).flatMap((name): readonly Fields[] => {
    const old = before[name], value = after[name];
    const place = `${path}/${name.replaceAll('~', '~0').replaceAll('/', '~1')}`;
    if (value === undefined) return [{ op: 'remove', path: place }];
    if (isFields(old) && isFields(value)) return steps(place, old, value);
    return [{ op: old === undefined ? 'add' : 'replace', path: place, value }];
  });
}
