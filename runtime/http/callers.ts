// Who is at the other end of a connection: whom a certificate names, whether some token stood for somebody,
// and how many stood for nobody.

import type { PeerCertificate, TLSSocket } from 'node:tls';
import type { UserInfo } from '../../cluster/protocol/request.ts';
import { limits } from '../../cluster/limits.ts';
import type { Exchange } from './exchange.ts';

export interface Callers {
  /** By the certificate that our own CA signed; null: there is none. */
  userOf(socket: TLSSocket): UserInfo | null;
  /** Somebody who is known has been answered on this connection, or is named by its certificate. */
  isKnown(socket: TLSSocket): boolean;
  answered(exchange: Exchange, status: number): void;
  /** Too many came on this connection that nobody may send: no more is read on it. */
  isBarred(socket: TLSSocket): boolean;
}

export function createCallers(): Callers {
  const users = new WeakMap<TLSSocket, UserInfo | null>(), proven = new WeakSet<TLSSocket>();
  /** Requests without a name, or with tokens that stood for nobody. */
  const failures = new WeakMap<TLSSocket, number>();

  /** It can't change while the connection lasts. */
  function userOf(socket: TLSSocket): UserInfo | null {
    let user = users.get(socket);
    if (user === undefined) users.set(socket, user = named(socket));
    return user;
  }

  return {
    userOf,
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

function named(socket: TLSSocket): UserInfo | null {
  if (!socket.authorized) return null;
  const { subject, fingerprint256 = '' } = socket.getPeerCertificate() as Partial<PeerCertificate>;
  const groups = subject?.O === undefined ? [] : Array.isArray(subject.O) ? subject.O : [subject.O];
  const name = Array.isArray(subject?.CN) ? subject.CN.at(-1) : subject?.CN;
  // Source: apiserver authentication/request/x509, CommonNameUserConversion.
  const id = `X509SHA256=${fingerprint256.replaceAll(':', '').toLowerCase()}`;
  const extra = { 'authentication.kubernetes.io/credential-id': [id] };
  return name ? { name, groups: [...groups, 'system:authenticated'], extra } : null;
}
