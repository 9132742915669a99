// Whose certificates an outgoing TLS connection accepts.

import { createSecureContext, getCACertificates } from 'node:tls';
import type { ConnectionOptions, SecureContext } from 'node:tls';

export interface Trust {
  /** PEM certificates, each of which may end a chain. Without it: the host's CA store and Node's own. */
  readonly ca?: string | Buffer | undefined;
  /** A client certificate. */
  readonly cert?: string | Buffer | undefined;
  readonly key?: string | Buffer | undefined;
}

/** Made once, because parsing the host's few hundred certificates holds the thread. */
let hostContext: SecureContext | undefined;

export function tlsOptions({ ca, cert, key }: Trust): ConnectionOptions {
  if (ca === undefined && cert === undefined) {
    return { secureContext: (hostContext ??= createSecureContext({ ca: hostCAs(), allowPartialTrustChain: true })) };
  }
  return { ca: ca ?? hostCAs(), cert, key, allowPartialTrustChain: true };
}

const hostCAs = (): string[] => [...new Set([...getCACertificates('default'), ...getCACertificates('system')])];
