// The port through which the leader tries a domain as a visitor would.

export interface VisitsPort {
  /** Gets one reply, with a result for each proxy. */
  visit(op: string, visit: Visit): void;
}

export interface Visit {
  readonly host: string;
  readonly isTls: boolean;
  /** Defaults to `domainLimits.visitMs`. */
  readonly timeoutMs?: number;
  /** A proxy without a request gets only the handshake. */
  readonly proxies: readonly { readonly ip: string; readonly port: number; readonly request: VisitRequest | null }[];
}

export interface VisitRequest {
  readonly method: 'GET' | 'OPTIONS';
  readonly path: string;
  /** `NAME:PASSWORD`, for basic authentication. */
  readonly auth?: string;
}

export interface VisitResult {
  /** Why the visit ended early. */
  readonly error?: string;
  /** It ended after the proxy had accepted the connection and completed the handshake. */
  readonly wasConnected?: boolean;
  readonly certificate?: {
    /** In base64, as in PEM but without line breaks. */
    readonly text: string;
    readonly isForHost: boolean;
    readonly notAfterMs: number;
  };
  /** The address from which the request was sent. */
  readonly from?: string;
  readonly status?: number;
  /** The response's `Location` header. */
  readonly location?: string;
  readonly setsCookie?: true;
}
