// Walks a subject's schema, and makes a case of each field with each of its extreme values.

import { resourceByKind } from '../../cluster/api/routing/builtin.ts';
import { Ladder, keys, ordinary, settings, valuesOf } from './values.ts';

/** In a path, any item of a list or any entry of a map. */
const each = Symbol('each');
const isMap = (value) => typeof value === 'object' && value !== null;

/**
 * Returns a list of ladders of cases. A case has `field` and `value` to name it, and `objects(id)`, which gives the
 * object with that value, followed by those that it works with.
 */
export function casesOf(subject) {
  const { apiVersion, kind } = subject.variants[0]('id')[0];
  const { schema } = resourceByKind(apiVersion, kind);
  const fields = [...walk(schema, [], [])].filter(({ path }) => !subject.skips.test(nameOf(path)));
  return [
    ...fields.flatMap((field) => casesOfField(subject, schema, field)),
    ...subject.settings.flatMap((path) => {
      const place = { variant: subject.variants[0], path };
      return settings.map((value) => ladderOf(subject, nameOf(path), value, place, withValue(schema)));
    }),
  ];
}

function* walk(schema, path, within, isRequired = false) {
  if (path.length > 0) yield { path, schema, isRequired };
  if (schema.of !== undefined) yield* walk(schema.of, [...path, each], within);
  if (schema.type !== 'object' || within.includes(schema.name)) return;
  for (const [name, field] of Object.entries(schema.fields)) {
    yield* walk(field, [...path, name], [...within, schema.name], schema.required?.includes(name));
  }
}

const nameOf = (path) =>
  path
    .map((step) => (typeof step === 'string' ? `.${step}` : '[]'))
    .join('')
    .slice(1);

function casesOfField(subject, root, { path, schema, isRequired }) {
  const places = subject.variants.flatMap((variant) =>
    placesIn(variant('id')[0], root, path).map((place) => ({ ...place, variant })),
  );
  const depth = Math.max(...places.map((place) => place.depth));
  // Each key of a map is a field of its own, as `cpu` and `memory` are.
  const byName = Map.groupBy(
    places.filter((place) => place.depth === depth),
    (place) => nameOf(place.path),
  );
  return [...byName].flatMap(([field, [place]]) => {
    const found = valueAt(place.variant('id')[0], place.path);
    const isReference =
      typeof found === 'string' && JSON.stringify(place.variant('id')).split(JSON.stringify(found)).length > 2;
    const ladders = (values, change, name = field) =>
      values.map((value) => ladderOf(subject, name, value, place, change));
    return [
      ...ladders(valuesOf(schema), withValue(root)),
      ...(isReference ? ladders(['constructor'], withDanglingValue(root), `${field} (dangling)`) : []),
      ...(found === undefined && !isRequired ? [] : ladders([undefined], withValue(root))),
      ...(schema.type === 'map' ? ladders(keys, withKey(root, schema), `${field} (key)`) : []),
      ...(schema.type === 'list' ? ladders([new Ladder([20, 2])], withCopies(root, schema), `${field} (copies)`) : []),
    ];
  });
}

/** The concrete paths that match `path`, each with the number of its steps that exist in `value`. */
function placesIn(value, schema, path) {
  if (path.length === 0) return [{ path: [], depth: 0 }];
  const [step, ...rest] = path;
  const present = step !== each ? [step] : Array.isArray(value) ? [...value.keys()] : Object.keys(value ?? {});
  const steps = present.length > 0 ? present : [schema.type === 'list' ? 0 : 'key'];
  return steps.flatMap((name) =>
    placesIn(value?.[name], schema.of ?? schema.fields[name], rest).map((place) => ({
      path: [name, ...place.path],
      depth: place.depth + Number(value?.[name] !== undefined),
    })),
  );
}

function ladderOf(subject, field, ladder, { variant, path }, change) {
  return (ladder instanceof Ladder ? ladder.values : [ladder]).map((value) => ({
    subject,
    field,
    value,
    isStatus: path[0] === 'status',
    plain: variant,
    objects: (id) => change(variant(id), path, value),
  }));
}

const valueAt = (object, path) => path.reduce((value, step) => value?.[step], object);

const withValue = (root) => (objects, path, value) => {
  const old = valueAt(objects[0], path);
  const [object, ...others] =
    typeof old === 'string' && typeof value === 'string' ? renamed(objects, old, value) : objects;
  return [put(object, root, path, value), ...others];
};

const withDanglingValue =
  (root) =>
  ([object, ...others], path, value) => [put(object, root, path, value), ...others];

const withKey = (root, schema) => (objects, path, key) => {
  const [old] = Object.keys(valueAt(objects[0], path) ?? {});
  return old === undefined
    ? withValue(root)(objects, path, { [key]: ordinary(schema.of) })
    : renamed(objects, old, key);
};

const withCopies = (root, schema) => (objects, path, count) =>
  withValue(root)(objects, path, Array(count).fill(valueAt(objects[0], path)?.[0] ?? ordinary(schema.of)));

/** Changes a name together with the references to it, such as a volume's and its mount's. */
function renamed(value, old, name) {
  if (!isMap(value)) return value === old ? name : value;
  if (Array.isArray(value)) return value.map((item) => renamed(item, old, name));
  const entries = Object.entries(value).map(([key, item]) =>
    key === 'kind' || key === 'apiVersion' ? [key, item] : [key === old ? name : key, renamed(item, old, name)],
  );
  return Object.fromEntries(entries);
}

function put(parent, schema, [step, ...rest], value) {
  if (step === undefined) return value;
  const whole = parent ?? ordinary(schema);
  const part = put(whole[step], schema.of ?? schema.fields[step], rest, value);
  return Array.isArray(whole)
    ? whole.toSpliced(step, 1, ...(part === undefined ? [] : [part]))
    : { ...whole, [step]: part };
}
