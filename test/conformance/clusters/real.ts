// A real cluster, Shoal or Kubernetes, for the stand-ins. It must run on this machine: it pulls images and calls
// webhooks on loopback, and some pods mount this machine's Node.js.

import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import * as http from 'node:http';
import * as https from 'node:https';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { createAuthority, issueServing } from '../../../runtime/api/http/certificates.ts';
import { connect } from '../../differential/client.ts';
import type { Cluster } from '../stand-ins/session.ts';
import { busyboxRegistry } from './registry.ts';
import { answerReview } from './reviews.ts';

async function listen(server: http.Server): Promise<string> {
  await once(server.listen(0, '127.0.0.1').unref(), 'listening');
  return `127.0.0.1:${server.address().port}`;
}

export async function realCluster(kubeconfig: string): Promise<Cluster> {
  const client = await connect(kubeconfig);
  const registry = await listen(http.createServer(await busyboxRegistry()));
  const authority = await createAuthority('stand-ins');
  const { cert, key } = await issueServing(authority, 'webhooks', [], ['127.0.0.1']);
  const webhooks = [];
  const webhookHost = await listen(
    https.createServer({ cert, key }, async (request, response) => {
      const answer = webhooks[Number.parseInt(request.url.slice(1))];
      response.setHeader('content-type', 'application/json').end(answerReview(await text(request), answer));
    }),
  );
  return {
    image: `${registry}/busybox`,
    newName: () => `test-${randomBytes(4).toString('hex')}`,
    nowMs: Date.now,
    sleep,
    send: client.send,
    async stream(path, take) {
      const response = await client.open('GET', path, '', {}, new AbortController().signal);
      createInterface({ input: response })
        .on('line', take)
        .on('error', () => {});
      return () => response.destroy();
    },
    webhook: (answer) => ({
      url: `https://${webhookHost}/${webhooks.push(answer) - 1}`,
      caBundle: btoa(authority.cert),
    }),
    async exec(namespace, pod, container, command) {
      const flags = ['--kubeconfig', kubeconfig, '--namespace', namespace, '--container', container];
      return (await promisify(execFile)('kubectl', ['exec', pod, ...flags, '--', ...command], { timeout: 60_000 }))
        .stdout;
    },
  };
}
