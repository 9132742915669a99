// What `shoal deploy` prints about a service that failed.

import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { failureText } from '../../../../runtime/admin/deploy-steps/report.ts';

async function reportOf(text, warning) {
  const server = createServer(({ url }, response) => {
    if (url.includes('/events?')) response.end(JSON.stringify({ items: [{ message: warning }] }));
    else response.writeHead(404).end();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const dir = await mkdtemp(join(tmpdir(), 'shoal-report-'));
  try {
    const kubeconfig = join(dir, 'config');
    const config = {
      'current-context': 'shoal',
      clusters: [{ name: 'shoal', cluster: { server: `http://127.0.0.1:${server.address().port}` } }],
      users: [{ name: 'shoal', user: {} }],
      contexts: [{ name: 'shoal', context: { cluster: 'shoal', user: 'shoal' } }],
    };
    await writeFile(kubeconfig, JSON.stringify(config));
    const pod = { metadata: { namespace: 'shop', name: 'web-1', uid: '1' }, spec: { containers: [{ name: 'web' }] } };
    const failure = { service: 'web', verdict: { state: 'waiting', text, pod }, skipped: [], stopped: [] };
    return await failureText({ kubeconfig, context: 'shoal' }, 'shop', failure);
  } finally {
    server.close();
    await rm(dir, { recursive: true });
  }
}

test("a pod's last warning is shown, unless it repeats the reason for the failure", async () => {
  assert.is(await reportOf('starting', 'probe failed'), 'web failed: starting\nprobe failed');
  assert.is(await reportOf('no room', 'no room'), 'web failed: no room');
});

test.run();
