// The objects of a state: a value that never changes, by key and in order. A resource's objects are in the
// order of namespace and its slash, then name, so that `a-b` comes before `a`, as in Kubernetes' own store.
//
// What always holds: a list is the same array until something of its resource changes; resources stay known
// when their last object has gone.

import { objectKey } from '../ids.ts';
import type { ObjectKey, ResourceName } from '../ids.ts';
import type { KubeObject } from '../objects/types.ts';
import { Tree } from './tree.ts';

export interface Keyed { readonly key: ObjectKey; readonly object: KubeObject }

export class Objects {
  /** Where the objects of a resource are in `#trees`. */
  readonly #places: ReadonlyMap<string, number>;
  readonly #trees: readonly Tree<KubeObject>[];
  readonly size: number;
  /** On a worker, its own objects. `get` prefers them to the slim forms in `#trees`. */
  #whole: Objects | null = null;

  private constructor(places: ReadonlyMap<string, number>, trees: readonly Tree<KubeObject>[], size: number) {
    this.#places = places;
    this.#trees = trees;
    this.size = size;
  }

  static readonly none = new Objects(new Map(), [], 0);

  get(key: ObjectKey): KubeObject | undefined { return this.#whole?.get(key) ?? this.#of(resourceOf(key))?.get(key); }

  /** For reading only: these objects, and the resources of `own` of which there are none here. */
  beneath(own: Objects): Objects {
    const names = [...new Set([...this.#places.keys(), ...own.#places.keys()])] as ResourceName[];
    const trees = names.map((name) => (this.count(name) > 0 ? this : own).tree(name));
    const both = new Objects(new Map(names.map((name, at) => [name, at])), trees, trees.reduce((sum, { size }) => sum + size, 0));
    both.#whole = own;
    return both;
  }

  /** An object of the same resource whose key is next to this one. */
  beside(key: ObjectKey): KubeObject | undefined { return this.#of(resourceOf(key))?.beside(key); }

  /** With the object in the place of what the key held; null takes it away. */
  with(key: ObjectKey, object: KubeObject | null): Objects {
    const resource = resourceOf(key), known = this.#places.get(resource), at = known ?? this.#trees.length;
    const places = known === undefined ? new Map(this.#places).set(resource, at) : this.#places;
    const before = this.#trees[at] ?? Tree.empty as Tree<KubeObject>, trees = [...this.#trees];
    const after = object === null ? before.without(key) : before.with(key, object);
    trees[at] = after;
    return new Objects(places, trees, this.size + after.size - before.size);
  }

  /** Of one namespace, or of all. */
  list(resource: ResourceName, namespace = ''): readonly KubeObject[] {
    const found = this.#of(resource);
    if (found === undefined) return nothing;
    return namespace === '' ? found.values() : found.under(`${resource}/${namespace}/`);
  }

  /** Those of a namespace whose names begin so. */
  begunWith(resource: ResourceName, namespace: string, prefix: string): readonly KubeObject[] {
    return this.#of(resource)?.under(objectKey(resource, namespace, prefix)) ?? nothing;
  }

  /** Of everything that was ever stored, sorted; some may be empty by now. */
  resources(): readonly ResourceName[] { return [...this.#places.keys()].sort() as ResourceName[]; }

  tree(resource: ResourceName): Tree<KubeObject> { return this.#of(resource) ?? Tree.empty; }

  count(resource: ResourceName): number { return this.#of(resource)?.size ?? 0; }

  #of(resource: string): Tree<KubeObject> | undefined {
    const at = this.#places.get(resource);
    return at === undefined ? undefined : this.#trees[at];
  }
}

const nothing: readonly never[] = [];

/** The first two parts of `group/resource/namespace/name`. */
function resourceOf(key: ObjectKey): string { return key.slice(0, key.indexOf('/', key.indexOf('/') + 1)); }
