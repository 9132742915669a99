// An ordered map from texts to values that never changes: a write gives back another one, which shares with
// the old all but the nodes on its way. Whoever holds one holds it as it was, at no cost.
//
// A B+ tree: values lie in the leaves, a node has up to `widest` entries, and the keys of a branch are the
// lowest of its children's. What always holds: keys are in order by code unit; no node but the root of an
// empty tree is empty; all leaves are equally deep.

import { countVisits } from './work.ts';

/** Wider nodes are quicker to read and slower to write: a write copies one of each depth. */
const widest = 32;
/** A node that has fewer entries left joins its neighbour, if there is room. */
const narrow = 8;

interface Node<V> {
  readonly keys: readonly string[];
  /** Of a leaf. */
  readonly values: readonly V[];
  /** Of a branch. */
  readonly nodes: readonly Node<V>[];
  /** Values in and below it. */
  readonly size: number;
}

const none: readonly never[] = [];
const nothing: Node<never> = { keys: none, values: none, nodes: none, size: 0 };

export class Tree<V> {
  readonly #root: Node<V>;
  /** Made when they are first asked for: a reader gets the same array each time. */
  #all: readonly V[] | null = null;
  #parts: Map<string, readonly V[]> | null = null;

  private constructor(root: Node<V>) { this.#root = root; }

  /** Also for `V` that are yet to come: nothing in it is of any type. */
  static readonly empty = new Tree<never>(nothing);

  /** Much quicker than adding the entries one by one. Their keys must be unique. */
  static of<V>(entries: readonly (readonly [key: string, value: V])[]): Tree<V> {
    const sorted = entries.toSorted(([a], [b]) => (a < b ? -1 : 1));
    let row = inRuns(sorted).map((run) => leaf(run.map(([key]) => key), run.map(([, value]) => value)));
    while (row.length > 1) row = inRuns(row).map(branch);
    return new Tree(row[0] ?? nothing);
  }

  get size(): number { return this.#root.size; }

  get(key: string): V | undefined {
    countVisits(1);
    let node = this.#root;
    while (node.nodes.length > 0) node = node.nodes[childFor(node, key)] as Node<V>;
    const at = position(node.keys, key);
    return node.keys[at] === key ? node.values[at] : undefined;
  }

  /** The value of a neighbouring key, preferably the lower one. Only the key's own leaf is searched. */
  beside(key: string): V | undefined {
    let node = this.#root;
    while (node.nodes.length > 0) node = node.nodes[childFor(node, key)] as Node<V>;
    const at = position(node.keys, key);
    return node.values[at > 0 ? at - 1 : node.keys[0] === key ? 1 : 0];
  }

  with(key: string, value: V): Tree<V> {
    const made = put(this.#root, key, value);
    return new Tree(made.length === 1 ? made[0] as Node<V> : branch(made));
  }

  without(key: string): Tree<V> {
    let root = take(this.#root, key);
    if (root === this.#root) return this;
    while (root.nodes.length === 1) root = root.nodes[0] as Node<V>;
    return new Tree(root);
  }

  /** In order of their keys. */
  values(): readonly V[] {
    countVisits(this.size);
    return this.#all ??= joined(this.#root, '');
  }

  /** Every value once, from this key to the end and then from the beginning. It costs only what is taken. */
  *around(key: string): Generator<V, void, void> {
    yield* within(this.#root, key, null);
    yield* within(this.#root, '', key);
  }

  /** Those whose keys begin so, in order. */
  under(prefix: string): readonly V[] {
    const known = this.#parts?.get(prefix);
    const found = known ?? joined(this.#root, prefix);
    countVisits(found.length);
    if (known !== undefined) return known;
    // A reader may ask for anything: what is not there is not remembered.
    if (found.length > 0) (this.#parts ??= new Map()).set(prefix, found);
    return found;
  }

  /** The keys whose values differ from those of `earlier`, in order. It skips the nodes that the two share. */
  changesFrom(earlier: Tree<V>): readonly (readonly [key: string, before: V | undefined, after: V | undefined])[] {
    if (earlier.#root === this.#root) return none;
    const [before = [], after = []] = unshared([earlier.#root], [this.#root]);
    return differences(merged(before), merged(after));
  }

  keys(): readonly string[] {
    return (none as readonly string[]).concat(...leavesOf(this.#root).map(({ keys }) => keys));
  }
}

const inRuns = <T>(items: readonly T[]): T[][] =>
  Array.from({ length: Math.ceil(items.length / widest) }, (_, at) => items.slice(at * widest, (at + 1) * widest));

/** The values whose keys are at least `from`, and lower than `to` if there is one. */
function* within<V>(node: Node<V>, from: string, to: string | null): Generator<V, void, void> {
  const { keys, values, nodes } = node;
  const end = to === null ? keys.length : position(keys, to);
  if (nodes.length > 0) {
    for (let at = childFor(node, from); at < end; at += 1) yield* within(nodes[at] as Node<V>, from, to);
    return;
  }
  for (let at = position(keys, from); at < end; at += 1) {
    countVisits(1);
    yield values[at] as V;
  }
}

/** The leaves below each row of nodes that aren't also below the other. */
function unshared<V>(a: readonly Node<V>[], b: readonly Node<V>[]): readonly (readonly Node<V>[])[] {
  const inA = new Set(a), inB = new Set(b);
  const rows = [a.filter((node) => !inB.has(node)), b.filter((node) => !inA.has(node))];
  const heights = rows.map(([first]) => heightOf(first)), highest = Math.max(...heights);
  if (highest <= 1) return rows;
  const [left = [], right = []] = rows.map((row, at) => (heights[at] === highest ? row.flatMap(({ nodes }) => nodes) : row));
  return unshared(left, right);
}

function merged<V>(leaves: readonly Node<V>[]): Node<V> {
  const keys: string[] = [], values: V[] = [];
  for (const each of leaves) {
    keys.push(...each.keys);
    values.push(...each.values);
  }
  return leaf(keys, values);
}

function differences<V>(before: Node<V>, after: Node<V>): [key: string, before: V | undefined, after: V | undefined][] {
  const found: [string, V | undefined, V | undefined][] = [];
  for (let left = 0, right = 0; left < before.size || right < after.size;) {
    const oldKey = before.keys[left], newKey = after.keys[right];
    if (oldKey === newKey) {
      const old = before.values[left++], now = after.values[right++];
      if (old !== now) found.push([oldKey as string, old, now]);
    } else if (oldKey !== undefined && (newKey === undefined || oldKey < newKey)) {
      found.push([oldKey, before.values[left++], undefined]);
    } else found.push([newKey as string, undefined, after.values[right++]]);
  }
  return found;
}

const heightOf = (node: Node<unknown> | undefined): number => (node === undefined ? 0 : 1 + heightOf(node.nodes[0]));

/** The first position whose key is not lower. */
function position(keys: readonly string[], key: string): number {
  let low = 0, high = keys.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((keys[middle] as string) < key) low = middle + 1;
    else high = middle;
  }
  return low;
}

function childFor({ keys }: Node<unknown>, key: string): number {
  const at = position(keys, key);
  return keys[at] === key ? at : Math.max(0, at - 1);
}

const leaf = <V>(keys: readonly string[], values: readonly V[]): Node<V> =>
  ({ keys, values, nodes: none, size: values.length });

const branch = <V>(nodes: readonly Node<V>[]): Node<V> => ({
  keys: nodes.map(({ keys }) => keys[0] as string), values: none, nodes,
  size: nodes.reduce((sum, { size }) => sum + size, 0),
});

/** The node with the value in it; or two, if it would be too wide. */
function put<V>(node: Node<V>, key: string, value: V): readonly Node<V>[] {
  const { keys, values, nodes } = node;
  if (nodes.length > 0) {
    const at = childFor(node, key), made = put(nodes[at] as Node<V>, key, value), [first] = made;
    if (made.length === 1 && first?.keys[0] === keys[at]) {
      const size = node.size + (first as Node<V>).size - (nodes[at] as Node<V>).size;
      return [{ keys, values, nodes: nodes.with(at, first as Node<V>), size }];
    }
    const all = nodes.toSpliced(at, 1, ...made);
    if (all.length <= widest) return [branch(all)];
    return [branch(all.slice(0, widest / 2)), branch(all.slice(widest / 2))];
  }
  const at = position(keys, key);
  if (keys[at] === key) return [leaf(keys, values.with(at, value))];
  const names = keys.toSpliced(at, 0, key), items = values.toSpliced(at, 0, value);
  if (names.length <= widest) return [leaf(names, items)];
  const half = widest / 2;
  return [leaf(names.slice(0, half), items.slice(0, half)), leaf(names.slice(half), items.slice(half))];
}

/** The node without the key; itself, if the key is not in it. It may come out empty. */
function take<V>(node: Node<V>, key: string): Node<V> {
  const { keys, values, nodes } = node;
  if (nodes.length === 0) {
    const at = position(keys, key);
    return keys[at] === key ? leaf(keys.toSpliced(at, 1), values.toSpliced(at, 1)) : node;
  }
  const at = childFor(node, key), before = nodes[at] as Node<V>, left = take(before, key);
  if (left === before) return node;
  if (left.size === 0) return nodes.length === 1 ? nothing : branch(nodes.toSpliced(at, 1));
  const low = Math.max(0, at - 1), pair = nodes.with(at, left).slice(low, low + 2), [a, b] = pair;
  if (left.keys.length >= narrow || a === undefined || b === undefined
    || a.keys.length + b.keys.length > widest) return branch(nodes.with(at, left));
  const joined = a.nodes.length > 0 ? branch([...a.nodes, ...b.nodes])
    : leaf([...a.keys, ...b.keys], [...a.values, ...b.values]);
  return branch(nodes.toSpliced(low, 2, joined));
}

/** The values whose keys begin so. Leaves are joined as blocks of memory; few keys are looked at. */
function joined<V>(root: Node<V>, prefix: string): readonly V[] {
  const parts: (readonly V[])[] = [];
  collect(root, prefix, false, parts);
  return (none as readonly V[]).concat(...parts);
}

/** `goesOn`: what comes after the node begins so, too. */
function collect<V>(node: Node<V>, prefix: string, goesOn: boolean, into: (readonly V[])[]): void {
  const { keys, values, nodes } = node;
  if (nodes.length === 0) {
    const from = position(keys, prefix);
    let to = goesOn ? keys.length : from;
    while (keys[to]?.startsWith(prefix) === true) to += 1;
    into.push(values.slice(from, to));
    return;
  }
  const first = childFor(node, prefix);
  for (let at = first, more = true; more && at < nodes.length; at += 1) {
    const child = nodes[at] as Node<V>;
    more = keys[at + 1]?.startsWith(prefix) ?? goesOn;
    if (more && at > first) for (const whole of leavesOf(child)) into.push(whole.values);
    else collect(child, prefix, more, into);
  }
}

function leavesOf<V>(node: Node<V>, into: Node<V>[] = []): readonly Node<V>[] {
  if (node.nodes.length === 0) into.push(node);
  else for (const each of node.nodes) leavesOf(each, into);
  return into;
}
