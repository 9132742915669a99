// An HTTPS call to a webhook or an aggregated API, and its result.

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
  /** Plain HTTP, for a URL that the user gave as `http://`. */
  readonly cleartext?: true;
  /** By what the server can know who calls: PEM texts. */
  readonly identity?: { readonly cert: string; readonly key: string };
  readonly timeoutMs: number;
}

export interface OutboundAddress {
  readonly host: string;
  readonly port: number;
}

export type OutboundResult =
  | {
      readonly ok: true;
      readonly status: number;
      readonly headers: Readonly<Record<string, string>>;
      readonly body: Uint8Array;
    }
  | { readonly ok: false; readonly failure: OutboundFailure };

export interface OutboundFailure {
  /**
   * `refused`, `unreachable`, `unknown-host`: it was not reached; `untrusted`: it is not who it should be.
   * None of these was sent a byte of the request. The others may have been.
   */
  readonly reason: 'refused' | 'unreachable' | 'unknown-host' | 'untrusted' | 'timeout' | 'too-large' | 'broken';
  readonly address: OutboundAddress;
  readonly detail: string;
}
