// metadata.managedFields as the state keeps them. What one write owns is what thousands of others like it
// own: the sets are kept once for all, part by part, or they would take more memory than the objects.
//
// What always holds: what comes out says the same as what went in; nothing depends on what was seen before
// but which parts are the same in memory.

import type { KubeObject } from '../objects/types.ts';
import { limits } from '../limits.ts';

type Node = Readonly<Record<string, unknown>>;
/** A trie whose path spells out a set: each name, followed by the shared set below it unless that is empty. */
interface Trie { next: Map<string | Node, Trie> | null; node: Node | null }

const root: Trie = { next: null, node: null };
const words = new Map<string, string>();
let trieSize = 0;

const nothing: Node = Object.freeze({});

/** The object with sets that it shares with others. */
export function withSharedOwners(object: KubeObject): KubeObject {
  const { managedFields } = object.metadata;
  if (managedFields === undefined || !Array.isArray(managedFields)) return object;
  return { ...object, metadata: { ...object.metadata, managedFields: managedFields.map(sharedEntry) } };
}

function sharedEntry(entry: unknown): unknown {
  if (!isNode(entry)) return entry;
  const copy = { ...entry };
  for (const name in copy) {
    const value = copy[name];
    if (name === 'fieldsV1') copy[name] = shared(value, 0) ?? value;
    else if (typeof value === 'string' && name !== 'time') copy[name] = word(value);
  }
  return copy;
}

const isNode = (value: unknown): value is Node =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/** The node that stands for all that are like this one; null for what is no set. */
function shared(value: unknown, depth: number): Node | null {
  if (!isNode(value) || depth > limits.bodyDepthMax) return null;
  const below: Node[] = [];
  let place = root;
  for (const name in value) {
    const inner = shared(value[name], depth + 1);
    if (inner === null) return null;
    below.push(inner);
    place = descend(place, name);
    if (inner !== nothing) place = descend(place, inner);
  }
  if (below.length === 0) return nothing;
  return place.node ??= Object.fromEntries(Object.keys(value).map((name, at) => [name, below[at]]));
}

function descend(from: Trie, step: string | Node): Trie {
  const known = from.next?.get(step);
  if (known !== undefined) return known;
  if (trieSize >= limits.ownerNodesKept) {
    root.next = null;
    trieSize = 0;
  }
  const added: Trie = { next: null, node: null };
  (from.next ??= new Map()).set(step, added);
  trieSize += 1;
  return added;
}

/** Names of managers and versions are few. */
function word(text: string): string {
  const known = words.get(text);
  if (known !== undefined) return known;
  if (words.size >= limits.ownerWordsKept) words.clear();
  words.set(text, text);
  return text;
}
