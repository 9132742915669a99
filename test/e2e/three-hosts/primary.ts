// Stands in for a database primary that fences itself: it serves only while the API says that it holds its Lease.
// Like a Go client, it keeps one HTTP/2 connection and ignores warnings. It prints each verdict as a line of JSON.

import { once } from 'node:events';
import { connect } from 'node:http2';
import type { ClientHttp2Session } from 'node:http2';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';

type Access = Record<'server' | 'ca' | 'token', string>;

export const primaryCommand = (access: Access): string[] => [
  process.execPath,
  import.meta.filename,
  JSON.stringify(access),
];

const path = '/apis/coordination.k8s.io/v1/namespaces/default/leases/primary';
let session: ClientHttp2Session | null = null;

async function verdict({ server, ca, token }: Access): Promise<string> {
  if (session === null || session.closed || session.destroyed) {
    session = connect(server, { ca, servername: 'kubernetes.default.svc' }).on('error', () => undefined);
  }
  const stream = session.request(
    { ':path': path, authorization: `Bearer ${token}` },
    { signal: AbortSignal.timeout(2_000) },
  );
  const [{ ':status': status }] = await once(stream, 'response');
  const lease = JSON.parse(await text(stream));
  return status === 200 && lease.spec.holderIdentity === 'me' ? 'serving' : `fenced by ${status}`;
}

while (import.meta.main) {
  const atMs = Date.now();
  const state = await verdict(JSON.parse(process.argv[2] ?? '')).catch(() => {
    session?.destroy();
    return 'fenced by silence';
  });
  console.log(JSON.stringify({ atMs, state }));
  await sleep(200);
}
