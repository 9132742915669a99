// Turns a message's field table into both a protobufjs codec and a TypeScript type.

import type protobuf from 'protobufjs';
import { loadProtobuf } from '../libraries.ts';

/** `int64` also stands for the narrower integers and for enums, which look the same on the wire. */
interface Scalars {
  string: string;
  bool: boolean;
  int64: number;
  map: Record<string, string>;
}

export interface Message {
  readonly [name: string]: readonly [number: number, type: keyof Scalars | Message, rule?: 'repeated'];
}

type Received<Type> = Type extends keyof Scalars ? Scalars[Type] : Type extends Message ? Decoded<Type> : never;
type Sent<Type> = Type extends keyof Scalars ? Scalars[Type] : Type extends Message ? Encodable<Type> : never;

/** Absent scalars have their zero value, and absent messages are null. */
export type Decoded<M extends Message> = {
  [Name in keyof M]: M[Name][2] extends 'repeated'
    ? Received<M[Name][1]>[]
    : Received<M[Name][1]> | (M[Name][1] extends string ? never : null);
};

export type Encodable<M extends Message> = {
  [Name in keyof M]?: (M[Name][2] extends 'repeated' ? readonly Sent<M[Name][1]>[] : Sent<M[Name][1]>) | undefined;
};

export function encode<M extends Message>(message: M, value: Encodable<M>): Buffer {
  return Buffer.from(typeOf(message).encode(value).finish());
}

export function decode<M extends Message>(message: M, bytes: Uint8Array): Decoded<M> {
  const type = typeOf(message);
  return type.toObject(type.decode(bytes), { defaults: true, longs: Number }) as Decoded<M>;
}

let root: protobuf.Root | undefined;
const types = new Map<Message, protobuf.Type>();

function typeOf(message: Message): protobuf.Type {
  const known = types.get(message);
  if (known !== undefined) return known;
  const { Field, MapField, Root, Type } = loadProtobuf();
  const type = new Type(`Message${types.size}`);
  types.set(message, type);
  (root ??= new Root()).add(type);
  for (const [name, [number, kind, rule]] of Object.entries(message)) {
    if (kind === 'map') type.add(new MapField(name, number, 'string', 'string'));
    else type.add(new Field(name, number, typeof kind === 'string' ? kind : typeOf(kind).name, rule));
  }
  return type;
}
