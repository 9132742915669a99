// Opens the TLS connection for an outbound call, directly or through the host's proxy, and decides whether to trust
// the server. A socket is handed out only after that, so an untrusted server never sees a request.

import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { isIP } from 'node:net';
import { connect } from 'node:tls';
import type { TLSSocket } from 'node:tls';
import type { OutboundRequest } from '../../../cluster/ports.ts';
import { verifyChain } from '../certificate-chain.ts';
import type { Verdict } from '../certificate-chain.ts';
import { proxyFor } from './proxy-settings.ts';
import type { Environment } from './proxy-settings.ts';
import { openTunnel } from './tunnel.ts';

/** Rejects with Node's error codes. `signal` closes the connection. */
export async function openConnection(
  request: OutboundRequest,
  env: Environment,
  signal: AbortSignal,
): Promise<TLSSocket> {
  const { address, serverName, caBundle, identity, unverified } = request;
  const proxy = isInCluster(request) ? null : proxyFor(address, env);
  const ca = caBundle === null ? null : Buffer.from(caBundle, 'base64').toString();
  const tunnel = proxy === null ? null : await openTunnel(proxy, address, signal);
  let socket: TLSSocket | undefined;
  try {
    socket = connect({
      ...address,
      ...identity,
      ...(tunnel === null ? {} : { socket: tunnel }),
      ...(ca === null ? {} : { ca, allowPartialTrustChain: true }),
      // SNI can't carry an IP address. The certificate is then checked against the host.
      servername: isIP(serverName) === 0 ? serverName : '',
      rejectUnauthorized: false,
    }).setNoDelay();
    await once(socket, 'secureConnect', { signal });
    const code = socket.authorized || unverified === true ? null : secondOpinion(socket, serverName, ca);
    if (code === null) return socket;
    throw Object.assign(new Error(`the server's certificate is not valid: ${code}`), { code });
  } catch (error) {
    socket?.destroy();
    tunnel?.destroy();
    throw error;
  }
}

/** An endpoint of a Service, or a name that only the cluster resolves. */
function isInCluster({ address: { host }, serverName }: OutboundRequest): boolean {
  return /\.(svc|cluster\.local)\.?$/.test(isIP(host) === 0 ? host : serverName);
}

const codes: Readonly<Record<Exclude<Verdict, 'trusted'>, string>> = {
  expired: 'CERT_HAS_EXPIRED',
  'wrong-usage': 'INVALID_PURPOSE',
  'unknown-authority': 'CERT_UNTRUSTED',
};

/** For a server that OpenSSL refused: null if Kubernetes would accept it, or else an error code. */
function secondOpinion(socket: TLSSocket, serverName: string, bundle: string | null): string | null {
  const leaf = socket.getPeerX509Certificate();
  if (bundle === null || leaf === undefined) return String(socket.authorizationError);
  const intermediates: X509Certificate[] = [];
  for (let next = leaf.issuerCertificate; next !== undefined; next = next.issuerCertificate) intermediates.push(next);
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
