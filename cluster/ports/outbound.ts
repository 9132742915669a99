// The port for calls to webhooks and aggregated APIs.

/**
 * Calls over HTTPS to servers of the cluster's users: webhooks, aggregated APIs. Each call has one
 * completion, an answer or a failure, within its time; none once it is cancelled. A call is repeated by the
 * adapter only where it was sent over a kept connection that turns out closed. Redirects are not followed,
 * proxies not used.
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

export interface OutboundRequest {
  readonly method: string;
  readonly address: OutboundAddress;
  /** Whom the server's certificate must name, and what it is told it is called for (SNI). */
  readonly serverName: string;
  /** The Host header. */
  readonly authority: string;
  /** With its query. */
  readonly path: string;
  /** Lower-case names. */
  readonly headers: Readonly<Record<string, string | readonly string[]>>;
  readonly body: string | Uint8Array | null;
  /** Certificates that vouch for the server's, as PEM in base64; null: those that the machine trusts. */
  readonly caBundle: string | null;
  /** Whoever answers is taken for the server: its certificate is not looked at. */
  readonly unverified?: true;
  /** By what the server can know who calls: PEM texts. */
  readonly identity?: { readonly cert: string; readonly key: string };
  readonly timeoutMs: number;
}

export interface OutboundAddress { readonly host: string; readonly port: number }

export type OutboundResult =
  | { readonly ok: true; readonly status: number; readonly headers: Readonly<Record<string, string>>;
      readonly body: Uint8Array }
  | { readonly ok: false; readonly failure: OutboundFailure };

export interface OutboundFailure {
  /**
   * `refused`, `unreachable`, `unknown-host`: it was not reached; `untrusted`: it is not who it should be.
   * None of these was sent a byte of the request. The others may have been.
   */
  readonly reason: 'refused' | 'unreachable' | 'unknown-host' | 'untrusted' | 'timeout' | 'too-large'
    | 'broken';
  readonly address: OutboundAddress;
  readonly detail: string;
}

export type OutboundEvent = OutboundDone | OutboundStreamEvent;

export interface OutboundDone {
  readonly type: 'outbound-done'; readonly id: string; readonly result: OutboundResult;
}

export type OutboundStreamEvent =
  | { readonly type: 'outbound-head'; readonly id: string; readonly status: number;
      readonly headers: Readonly<Record<string, string>> }
  | { readonly type: 'outbound-chunk'; readonly id: string; readonly data: Uint8Array }
  /** Null: all of the answer has come. */
  | { readonly type: 'outbound-end'; readonly id: string; readonly failure: OutboundFailure | null };
