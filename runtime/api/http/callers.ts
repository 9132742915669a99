// Who is at the other end of a connection: whom a certificate names, whether some token stood for somebody,
// and how many stood for nobody.

import { X509Certificate } from 'node:crypto';
import type { PeerCertificate, TLSSocket } from 'node:tls';
import type { UserInfo } from '../../../cluster/protocol/request.ts';
import { limits } from '../../../cluster/limits.ts';
import type { Exchange } from './exchange.ts';
import type { Revocations } from './revocation.ts';

export interface Callers {
  /** By the certificate that our own CA signed; null: there is none. */
  userOf(socket: TLSSocket): UserInfo | null;
  /** Somebody who is known has been answered on this connection, or is named by its certificate. */
  isKnown(socket: TLSSocket): boolean;
  answered(exchange: Exchange, status: number): void;
  /** Too many came on this connection that nobody may send: no more is read on it. */
  isBarred(socket: TLSSocket): boolean;
  /** Certificates are judged by these from now on, also on connections that are open. */
  revoke(revocations: Revocations): void;
}

interface Caller {
  readonly user: UserInfo;
  readonly certificate: X509Certificate;
  checkedAgainst: Revocations | null;
  isRefused: boolean;
}

export function createCallers(): Callers {
  const callers = new WeakMap<TLSSocket, Caller | null>(), proven = new WeakSet<TLSSocket>();
  /** Requests without a name, or with tokens that stood for nobody. */
  const failures = new WeakMap<TLSSocket, number>();
  let revocations: Revocations | null = null;

  function userOf(socket: TLSSocket): UserInfo | null {
    let caller = callers.get(socket);
    if (caller === undefined) callers.set(socket, caller = named(socket));
    if (caller === null) return null;
    if (caller.checkedAgainst !== revocations) {
      caller.checkedAgainst = revocations;
      const isTrusted = socket.authorized || revocations?.isCertificateTrusted?.(caller.certificate) === true;
      caller.isRefused = !isTrusted || revocations?.isCertificateRevoked(caller.certificate) === true;
    }
    return caller.isRefused ? null : caller.user;
  }

  return {
    userOf,
    revoke(latest) { revocations = latest; },
    isKnown: (socket) => userOf(socket) !== null || proven.has(socket),
    answered(exchange, status) {
      const { socket, headers } = exchange;
      if (status !== 401) {
        if (headers.authorization !== undefined) proven.add(socket);
        return;
      }
      // A policy or another API may say the same to somebody who is known.
      if (userOf(socket) !== null) return;
      const count = (failures.get(socket) ?? 0) + 1;
      failures.set(socket, count);
      // Whoever tries token after token has to connect anew for each few.
      if (count >= limits.tokenFailuresPerConnectionMax) exchange.lastOne();
    },
    isBarred: (socket) => (failures.get(socket) ?? 0) >= limits.tokenFailuresPerConnectionMax,
  };
}

function named(socket: TLSSocket): Caller | null {
  const { subject, raw, fingerprint256 = '' } = socket.getPeerCertificate() as Partial<PeerCertificate> | null ?? {};
  const groups = subject?.O === undefined ? [] : Array.isArray(subject.O) ? subject.O : [subject.O];
  const name = Array.isArray(subject?.CN) ? subject.CN.at(-1) : subject?.CN;
  // Source: apiserver authentication/request/x509, CommonNameUserConversion.
  const id = `X509SHA256=${fingerprint256.replaceAll(':', '').toLowerCase()}`;
  const extra = { 'authentication.kubernetes.io/credential-id': [id] };
  if (!name || raw === undefined) return null;
  const user = { name, groups: [...groups, 'system:authenticated'], extra };
  return { user, certificate: new X509Certificate(raw), checkedAgainst: null, isRefused: !socket.authorized };
}
