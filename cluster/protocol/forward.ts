// A request for the proxy subresource of a pod, Service or node.

import type { OutboundAddress } from './outbound.ts';

export interface ForwardRequest {
  /** Any one of them will do. Never empty. */
  readonly addresses: readonly OutboundAddress[];
  readonly secure: boolean;
  /** The client's path up to and including `/proxy`. Links in the response get this prefix. */
  readonly prefix: string;
  /** The path and query for the backend, encoded as the client sent them. */
  readonly path: string;
  readonly headers: Readonly<Record<string, string | readonly string[]>>;
}

/** The prefix ends up in HTML attributes, so it may hold only the characters of names and escapes. */
const proxyPrefix = /^\/api\/v1\/(?:namespaces\/[\w%-]+\/(?:pods|services)|nodes)\/[\w.:%-]+\/proxy(?=[/?]|$)/;

/**
 * Splits a proxy's path into the subresource and the path behind it. Null if this is not the path of a proxy
 * subresource.
 */
export function splitProxyPath(path: string): { readonly prefix: string; readonly path: string } | null {
  const prefix = proxyPrefix.exec(path)?.[0];
  return prefix === undefined ? null : { prefix, path: path.slice(prefix.length) };
}

export const isProxyPath = (path: string): boolean => proxyPrefix.test(path);
