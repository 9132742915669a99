// Parts of stored objects that are kept as JSON bytes, because parsed they would take many times as much memory.
//
// A packed part is a read-only proxy, so readers need not know about it. Looking into it parses the bytes into one
// bounded cache. Copying the object around it, as every write does, copies only the reference.

import { shareOf } from '../../limits/budget.ts';

type Parts = Record<string | symbol, unknown>;

export interface Weight {
  /** As `sizeOf` gives it. */
  readonly size: number;
  /** When parsed. */
  readonly heap: number;
}

/** The key under which a proxy gives its handler. */
const handle = Symbol('packed');
const encoder = new TextEncoder();
const decoder = new TextDecoder();

/** The parts that are parsed now, oldest first. */
const parsed = new Set<Packed>();
/** However large they are. Comparing two values field by field would otherwise parse each for every field. */
const parsedMin = 2;
let parsedBytes = 0;
let parsedBytesMax = shareOf('derived', 2 ** 30);

class Packed implements ProxyHandler<Parts> {
  readonly bytes: Uint8Array;
  /** Of the parsed value. */
  readonly weight: Weight;
  #value: Parts | null = null;

  constructor(value: object, weight: Weight) {
    this.bytes = encoder.encode(JSON.stringify(value));
    this.weight = { size: weight.size, heap: weight.heap };
  }

  text(): string {
    return decoder.decode(this.bytes);
  }

  value(): Parts {
    if (this.#value !== null) return this.#value;
    parsedBytes += this.weight.heap;
    for (const oldest of parsed) {
      if (parsedBytes <= parsedBytesMax || parsed.size < parsedMin) break;
      parsed.delete(oldest);
      parsedBytes -= oldest.weight.heap;
      oldest.#value = null;
    }
    parsed.add(this);
    return (this.#value = JSON.parse(this.text()) as Parts);
  }

  get(_target: Parts, name: string | symbol): unknown {
    return name === handle ? this : this.value()[name];
  }

  has(_target: Parts, name: string | symbol): boolean {
    return name in this.value();
  }

  ownKeys(): (string | symbol)[] {
    return Reflect.ownKeys(this.value());
  }

  getOwnPropertyDescriptor(_target: Parts, name: string | symbol): PropertyDescriptor | undefined {
    return Reflect.getOwnPropertyDescriptor(this.value(), name);
  }

  defineProperty(): boolean {
    return false;
  }

  deleteProperty(): boolean {
    return false;
  }
}

const objectTarget = {};
const listTarget: unknown[] = [];

/** A stand-in that reads like `value`. */
export function pack<T extends object>(value: T, weight: Weight): T {
  return new Proxy((Array.isArray(value) ? listTarget : objectTarget) as Parts, new Packed(value, weight)) as T;
}

export const packedOf = (value: unknown): Packed | undefined =>
  typeof value === 'object' && value !== null ? ((value as Parts)[handle] as Packed | undefined) : undefined;

/** Whether a top-level field of the object, its managed fields, its labels or its annotations are packed. No other part ever is. */
export function hasPacked(object: object): boolean {
  const parts = object as Parts;
  for (const name in parts) if (packedOf(parts[name]) !== undefined) return true;
  const { managedFields, labels, annotations } = (parts['metadata'] ?? {}) as Parts;
  return (packedOf(managedFields) ?? packedOf(labels) ?? packedOf(annotations)) !== undefined;
}

/** Like `JSON.stringify`, without parsing what is packed. */
export function stringify(object: object): string {
  if (!hasPacked(object)) return JSON.stringify(object);
  const fields = Object.entries(object).flatMap(([name, field]: [string, unknown]) => {
    if (field === undefined) return [];
    const isMetadata = name === 'metadata' && typeof field === 'object' && field !== null;
    const text = packedOf(field)?.text() ?? (isMetadata ? stringify(field) : JSON.stringify(field));
    return [`${JSON.stringify(name)}:${text}`];
  });
  return `{${fields.join(',')}}`;
}

/** Sets the bound of the cache, in bytes of heap. */
export function limitParsed(bytesMax: number): void {
  parsedBytesMax = bytesMax;
}
