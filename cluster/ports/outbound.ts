// The port for calls to webhooks and aggregated APIs.

import type { OutboundRequest, OutboundResult, OutboundFailure } from '../protocol/outbound.ts';

export type { OutboundRequest, OutboundAddress, OutboundResult, OutboundFailure } from '../protocol/outbound.ts';

/**
 * Calls over HTTPS to servers of the cluster's users: webhooks, aggregated APIs. Each call has one
 * completion, an answer or a failure, within its time; none once it is cancelled. A call is repeated by the
 * adapter only where it was sent over a kept connection that turns out closed. Redirects are not followed.
 * Servers outside the cluster are called through the host's proxy, if it has one.
 */
export interface OutboundPort {
  /** `id` is used once. Of an answer no more than `limits.calloutAnswerBytesMax` bytes are taken. */
  call(id: string, request: OutboundRequest): void;
  /**
   * As `call`, but its answer is told as it comes, however long it is and takes: one `outbound-head`,
   * `outbound-chunk`s of no more bytes than `credit` and what `grant` adds, one `outbound-end`. Its time is
   * that until the head.
   */
  stream(id: string, request: OutboundRequest, credit: number): void;
  grant(id: string, bytes: number): void;
  /** Nobody waits for it any more; nothing comes of it. */
  cancel(id: string): void;
}

export type OutboundEvent = OutboundDone | OutboundStreamEvent;

export interface OutboundDone {
  readonly type: 'outbound-done';
  readonly id: string;
  readonly result: OutboundResult;
}

export type OutboundStreamEvent =
  | {
      readonly type: 'outbound-head';
      readonly id: string;
      readonly status: number;
      readonly headers: Readonly<Record<string, string>>;
    }
  | { readonly type: 'outbound-chunk'; readonly id: string; readonly data: Uint8Array }
  /** Null: all of the answer has come. */
  | { readonly type: 'outbound-end'; readonly id: string; readonly failure: OutboundFailure | null };
