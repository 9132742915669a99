// Opens a connection to a server, directly or through a proxy, and decides whether to trust it. A socket is handed out
// only after that, so an untrusted server never sees a request.

import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { connect as connectTcp, isIP } from 'node:net';
import type { Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import type { TLSSocket } from 'node:tls';
import type { OutboundAddress } from '../../../cluster/ports.ts';
import type { Verdict } from '../certificate-chain.ts';
import { tlsOptions } from './trust.ts';
import type { Trust } from './trust.ts';
import { openTunnel } from './tunnel.ts';

export interface Target {
  readonly address: OutboundAddress;
  readonly proxy: URL | null;
  /** Null for plain TCP. */
  readonly tls: TlsSettings | null;
}

export interface TlsSettings extends Trust {
  /** The name that the certificate must have, if not the address's host. */
  readonly servername?: string | undefined;
  /** Accept any certificate. */
  readonly insecure?: boolean | undefined;
}

/** Rejects with Node's error codes. `signal` ends the attempt. */
export async function openConnection({ address, proxy, tls }: Target, signal: AbortSignal): Promise<Socket> {
  const tunnel = proxy === null ? null : await openTunnel(proxy, address, signal);
  let socket: Socket | undefined;
  try {
    if (tls === null) {
      socket = tunnel ?? connectTcp(address);
      if (tunnel === null) await once(socket, 'connect', { signal });
      return socket;
    }
    const { servername = address.host, insecure = false, ca } = tls;
    const secure = (socket = connectTls({
      ...address,
      ...tlsOptions(tls),
      ...(tunnel === null ? {} : { socket: tunnel }),
      // SNI can't carry an IP address. The certificate is then checked against the host.
      servername: isIP(servername) === 0 ? servername : '',
      rejectUnauthorized: false,
    }).setNoDelay());
    // The server may hang up while its certificate is being judged.
    secure.on('error', () => undefined);
    await once(secure, 'secureConnect', { signal });
    const code = secure.authorized || insecure ? null : await secondOpinion(secure, servername, ca?.toString());
    if (code !== null) throw Object.assign(new Error(`the server's certificate is not valid: ${code}`), { code });
    if (secure.destroyed) throw Object.assign(new Error('the server closed the connection'), { code: 'ECONNRESET' });
    return secure;
  } catch (error) {
    socket?.destroy();
    tunnel?.destroy();
    throw error;
  }
}

const codes: Readonly<Record<Exclude<Verdict, 'trusted'>, string>> = {
  expired: 'CERT_HAS_EXPIRED',
  'wrong-usage': 'INVALID_PURPOSE',
  'unknown-authority': 'CERT_UNTRUSTED',
};

/** For a server that OpenSSL refused: null if Kubernetes would accept it, or else an error code. */
async function secondOpinion(socket: TLSSocket, serverName: string, bundle?: string): Promise<string | null> {
  const leaf = socket.getPeerX509Certificate();
  if (bundle === undefined || leaf === undefined) return String(socket.authorizationError);
  const intermediates: X509Certificate[] = [];
  for (let next = leaf.issuerCertificate; next !== undefined; next = next.issuerCertificate) intermediates.push(next);
  const { verifyChain } = await import('../certificate-chain.ts');
  const verdict = verifyChain(leaf, {
    anchors: certificatesIn(bundle),
    intermediates,
    usage: 'server',
    nowMs: Date.now(),
  });
  if (verdict !== 'trusted') return codes[verdict];
  const name =
    isIP(serverName) === 0
      ? leaf.checkHost(serverName, { subject: 'never', partialWildcards: false })
      : leaf.checkIP(serverName);
  return name === undefined ? 'ERR_TLS_CERT_ALTNAME_INVALID' : null;
}

/** Skips damaged blocks, as Go does. */
function certificatesIn(bundle: string): X509Certificate[] {
  return bundle.split(/(?=-----BEGIN )/).flatMap((block) => {
    try {
      return [new X509Certificate(block)];
    } catch {
      return [];
    }
  });
}
