// Asks the members in a peer's own kubeconfig for the cluster's feature level.
//
// The Debian package runs this before it is unpacked, with the Node of the installed release, which may be Node 24. So it
// uses neither the commands' client nor a package.

import { get } from 'node:https';
import type { RequestOptions } from 'node:https';
import { text } from 'node:stream/consumers';
import type { TLSSocket } from 'node:tls';
import { numberAt } from '../../../cluster/objects/fields.ts';
import { levelPath } from '../../../cluster/release.ts';
import { levelInStatus } from '../../client/old-cluster.ts';

/**
 * - `withheld`: the member is of a release that tells only those who may read its status, which a worker may not.
 * - `silent`: something accepted the connection, but gave no level.
 * - `absent`: nothing accepted the connection, or this peer is no longer known there.
 */
export type MemberLevel = number | 'withheld' | 'silent' | 'absent';

/** A host that is off doesn't even refuse the connection. */
const connectMs = 5_000;
/** An old member may have to build the status of a large cluster. */
const answerMs = 30_000;

/** `kubeconfig` is the text that a peer wrote, which has the same form in every release. */
export function askMemberLevels(kubeconfig: string): Promise<MemberLevel[]> {
  const values = (key: string): string[] =>
    Array.from(kubeconfig.matchAll(new RegExp(`^ +${key}: "?([^"\\s]+)`, 'gm')), ([, value = '']) => value);
  const pem = (key: string): Buffer => Buffer.from(values(`${key}-data`)[0] ?? '', 'base64');
  const tls = { ca: pem('certificate-authority'), cert: pem('client-certificate'), key: pem('client-key') };
  const servers = [...new Set(values('server'))];
  return Promise.all(servers.map((server) => askLevel(server, tls).catch(() => 'silent' as const)));
}

async function askLevel(server: string, tls: RequestOptions): Promise<MemberLevel> {
  const answer = await ask(server + levelPath, tls);
  if (answer === null || answer.status === 401) return 'absent';
  if (answer.status === 200) return numberAt(JSON.parse(answer.body), 'level') ?? 'silent';
  const status = await ask(`${server}/shoal/v1/status`, tls);
  if (status?.status === 200) return levelInStatus(JSON.parse(status.body)) ?? 'silent';
  return status?.status === 403 ? 'withheld' : 'silent';
}

/** Null if no connection is made, or if the server's certificate is not of this cluster. */
function ask(url: string, tls: RequestOptions): Promise<{ status: number; body: string } | null> {
  return new Promise((resolve, reject) => {
    const request = get(url, { ...tls, agent: false, signal: AbortSignal.timeout(answerMs) }, (response) =>
      text(response).then((body) => resolve({ status: response.statusCode ?? 0, body }), reject),
    );
    const timer = setTimeout(() => request.destroy(new Error('timed out')), connectMs);
    let isConnected = false;
    request.on('socket', (socket) =>
      socket.once('connect', () => {
        isConnected = true;
        clearTimeout(timer);
      }),
    );
    request.on('error', (error) => {
      clearTimeout(timer);
      const isStranger = Boolean((request.socket as TLSSocket | null)?.authorizationError);
      if (isConnected && !isStranger) reject(error);
      else resolve(null);
    });
  });
}
