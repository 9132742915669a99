// The port for clients of the HTTPS API.

import type { RequestId } from '../ids.ts';
import type { ApiRequest, ApiResponse, Slices, StreamsRequest } from '../protocol/request.ts';
import type { ForwardRequest } from '../protocol/forward.ts';
import type { ImageTransfer } from '../protocol/image-store.ts';
import type { FlowChannel, FlowEnd, FlowInput } from '../flow.ts';

/**
 * The clients of the HTTPS API. For each `request`: one `respond`; or one `open`, `chunk`s and one `end`; or,
 * where its connection can be switched over, one `upgrade` and then its flows, until it is closed. Flow 0 of
 * an exec or attach is there from the start; the client opens those of a port-forward (`flow-opened`).
 */
export interface ClientsPort {
  /**
   * With a `rest`, it is pulled slice by slice, other work between them, as the client takes them; then, or
   * when the client is gone, comes `request-closed`.
   */
  respond(id: RequestId, response: ApiResponse): void;
  /** `first` is pulled as the `rest` of a response is; chunks wait behind it. */
  open(id: RequestId, status: number, headers: Readonly<Record<string, string>>, first?: Slices | null): void;
  chunk(id: RequestId, data: string | Uint8Array): void;
  /** The same chunk to each of them. */
  tell(ids: readonly RequestId[], data: string): void;
  end(id: RequestId): void;
  /** The client may send `limits.flowWindowBytes` into each flow, then as many as are granted. */
  upgrade(id: RequestId, streams: StreamsRequest): void;
  /** Instead of any other answer: connects the client to a backend. `request-closed` follows, with the status. */
  forward?(id: RequestId, request: ForwardRequest): void;
  /** Like `forward`, for the image store. */
  transfer?(id: RequestId, transfer: ImageTransfer): void;
  /** Closes this request's connection once its requests are answered, so that the client connects anew. */
  dismiss?(id: RequestId): void;
  /** Ends a stream that is not whole, so that its client can tell. */
  breakOff(id: RequestId): void;
  flowOutput(id: RequestId, flow: number, channel: FlowChannel, data: Uint8Array): void;
  /** The end of an exec or attach ends the request, too. */
  flowEnd(id: RequestId, flow: number, end: FlowEnd): void;
  flowGrant(id: RequestId, flow: number, bytes: number): void;
}

export type ClientsEvent =
  | { readonly type: 'request'; readonly request: ApiRequest }
  /**
   * The client went away, or its stream was closed for being too slow. Nothing may be sent to it any more.
   */
  | { readonly type: 'request-closed'; readonly id: RequestId; readonly status?: number }
  /** A streaming client has taken this many bytes since the last such event (for log streams' credit). */
  | { readonly type: 'request-drained'; readonly id: RequestId; readonly bytes: number }
  /** A client of port-forward wants one more connection. Numbers are never used twice within a request. */
  | { readonly type: 'flow-opened'; readonly id: RequestId; readonly flow: number; readonly port: number }
  | { readonly type: 'flow-input'; readonly id: RequestId; readonly flow: number; readonly input: FlowInput }
  /** The client has taken this many bytes of the flow's output. */
  | { readonly type: 'flow-drained'; readonly id: RequestId; readonly flow: number; readonly bytes: number }
  /** The client has given up this connection. */
  | { readonly type: 'flow-closed'; readonly id: RequestId; readonly flow: number };
