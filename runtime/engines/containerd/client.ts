// The gRPC connection to containerd.

import { setTimeout as sleep } from 'node:timers/promises';
import grpc from '@grpc/grpc-js';
import { limits } from '../../../cluster/limits.ts';
import { containerdLimits } from '../../../cluster/limits/containerd.ts';
import { eventEnvelope, imageService, runtimeService, subscription } from './messages.ts';
import { decode, encode } from './schema.ts';
import type { Decoded, Encodable } from './schema.ts';

const defaultSocket = process.env['CONTAINERD_ADDRESS'] || '/run/containerd/containerd.sock';
/** The containerd namespace that holds everything created through CRI. */
export const criNamespace = 'k8s.io';

const methods = { ...runtimeService, ...imageService };
type Methods = typeof methods;

export interface TaskEvent {
  readonly topic: string;
  /** The id of a container or a sandbox. */
  readonly container: string;
  /** The same id for the main process, and another for an exec. */
  readonly process: string;
  readonly pid: number;
  readonly exitCode: number;
}

export interface CriClient {
  readonly socket: string;
  /** Rejects with a `CriError`. */
  call<Name extends keyof Methods>(
    method: Name, request: Encodable<Methods[Name][0]>, timeoutMs?: number, signal?: AbortSignal,
  ): Promise<Decoded<Methods[Name][1]>>;
  /** Calls back until the stream breaks, and then resolves with the reason. */
  subscribe(topics: readonly string[], onEvent: (event: TaskEvent) => void): Promise<string>;
  /** Cancels all calls and subscriptions. */
  close(): void;
}

type Code = keyof typeof grpc.status;

export class CriError extends Error {
  readonly code: Code;

  constructor(code: Code, message: string) {
    super(message);
    this.code = code;
  }
}

export const hasCode = (error: unknown, code: Code): boolean => error instanceof CriError && error.code === code;

export function connectCri(socket: string = defaultSocket): CriClient {
  const client = new grpc.Client(`unix://${socket}`, grpc.credentials.createInsecure(), {
    'grpc.enable_http_proxy': 0,
    'grpc.enable_channelz': 0,
    'grpc.enable_retries': 0,
    'grpc.use_local_subchannel_pool': 1,
    'grpc.max_receive_message_length': containerdLimits.replyBytesMax,
    'grpc.max_reconnect_backoff_ms': containerdLimits.reconnectMs,
  });
  const active = new Set<grpc.ClientUnaryCall>();
  const track = (call: grpc.ClientUnaryCall): void => void active.add(call.on('status', () => active.delete(call)));

  return {
    socket,
    call: (method, request, timeoutMs = limits.runtimeCallTimeoutMs, signal = undefined) => new Promise((resolve, reject) => {
      type Method = Methods[typeof method];
      signal?.throwIfAborted();
      const call = client.makeUnaryRequest(
        `/runtime.v1.${method in imageService ? 'Image' : 'Runtime'}Service/${method}`,
        (value) => encode<Method[0]>(methods[method][0], value),
        (bytes) => decode<Method[1]>(methods[method][1], bytes),
        request, { deadline: Date.now() + timeoutMs },
        (error, reply) => {
          if (error) reject(new CriError(grpc.status[error.code] as Code, error.details));
          else resolve(reply as Decoded<Method[1]>);
        },
      );
      track(call);
      signal?.addEventListener('abort', () => call.cancel());
    }),
    subscribe: (topics, onEvent) => new Promise((resolve) => {
      const filters = topics.map((topic) => `namespace=="${criNamespace}",topic=="${topic}"`);
      const stream = client.makeServerStreamRequest('/containerd.services.events.v1.Events/Subscribe',
        (value) => encode(subscription, value), (bytes) => decode(eventEnvelope, bytes), { filters });
      track(stream);
      stream.on('data', ({ topic, event }: Decoded<typeof eventEnvelope>) => {
        if (event?.body) onEvent({ topic, ...event.body });
      });
      stream.on('error', (error: grpc.ServiceError) => resolve(error.details));
      stream.on('end', () => resolve('its event stream ended'));
    }),
    close() {
      for (const call of active) call.cancel();
      client.close();
    },
  };
}

export async function nullIfGone<Reply>(call: Promise<Reply>): Promise<Reply | null> {
  try {
    return await call;
  } catch (error) {
    if (hasCode(error, 'NOT_FOUND')) return null;
    throw error;
  }
}

/** Polls until CRI has caught up with something that happened in containerd. False if it never does. */
export async function settles(hasSettled: () => Promise<boolean>): Promise<boolean> {
  const { settlePollMsMin, settlePollMsMax, settleTimeoutMs } = containerdLimits;
  const deadline = performance.now() + settleTimeoutMs;
  for (let pollMs: number = settlePollMsMin; !await hasSettled(); pollMs = Math.min(2 * pollMs, settlePollMsMax)) {
    if (performance.now() > deadline) return false;
    await sleep(pollMs);
  }
  return true;
}
