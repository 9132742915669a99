// The description of a gRPC service, and the error of a call.

import type grpc from '@grpc/grpc-js';
import type { Decoded, Encodable, Message } from './schema.ts';

export interface Service {
  /** With its package, as in `csi.v1.Node`. */
  readonly name: string;
  /** Sent with every unary call. */
  readonly headers?: Readonly<Record<string, string>>;
  readonly methods: { readonly [method: string]: readonly [request: Message, reply: Message, replies?: 'stream'] };
}

export type MethodOf<S extends Service> = keyof S['methods'] & string;
export type RequestTo<S extends Service, Method extends MethodOf<S>> = Encodable<S['methods'][Method][0]>;
export type ReplyFrom<S extends Service, Method extends MethodOf<S>> = Decoded<S['methods'][Method][1]>;

export type GrpcCode = keyof typeof grpc.status;

export class GrpcError extends Error {
  readonly code: GrpcCode;

  constructor(code: GrpcCode, message: string) {
    super(message);
    this.code = code;
  }
}

export const hasCode = (error: unknown, code: GrpcCode): boolean => error instanceof GrpcError && error.code === code;
