// The state's limit on real peers with small heaps, and watches of large objects.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { shoalCommand, startCluster, until } from './cluster.ts';

const configMaps = '/api/v1/namespaces/default/configmaps';
const patienceMs = 30_000;

/** Peers that start from now on get this heap. */
const useHeap = (megabytes) => (process.env.NODE_OPTIONS = `--max-old-space-size=${megabytes}`);

test('a cluster warns, refuses small joiners, survives a smaller heap, fills up and has room again', async () => {
  useHeap(192);
  const cluster = await startCluster({ peers: 1, runtime: 'process' });
  const member = cluster.peer(1);
  let count = 0;
  const create = () =>
    member.api.send('POST', configMaps, {
      metadata: { name: `c${count++}` },
      data: { a: `${count}`.padEnd(2 ** 20, 'x') },
    });
  const problem = (reason) =>
    until(reason, async () => (await member.status())?.problems.find((each) => each.reason === reason), patienceMs);
  try {
    while (count < 38) assert.is((await create()).status, 201);
    const warning = await problem('StateNearlyFull');
    assert.match(warning.message, /of 53 MiB.*configmaps \(38 MiB\).*default \(38 MiB\).*peer-1/);

    // Each edit is small in the history, but a whole object for a watcher.
    const { resourceVersion } = (await member.api.json('GET', `${configMaps}/c37`)).metadata;
    for (let n = 0; n < 20; n++)
      await member.api.json('PATCH', `${configMaps}/c0`, { metadata: { labels: { n: `${n}` } } });
    const late = await member.api.send('GET', `${configMaps}?watch=1&resourceVersion=${resourceVersion}`);
    assert.is(JSON.parse(late.body).object.reason, 'Expired');

    useHeap(96);
    const refusal = await cluster.join().then(() => 'it joined', String);
    assert.match(refusal, /too little memory for a member.*can hold 32 MiB; join as a worker/);
    const worker = await cluster.joinWorker();
    await until('its Node', async () => (await member.api.nodes()).length === 2, patienceMs);
    const promotion = await shoalCommand('role', worker.name, 'member', '--yes', '--kubeconfig', member.kubeconfig);
    assert.match(promotion.stderr, /stays a worker. It has too little memory/);

    useHeap(128);
    await member.stop();
    await member.start();
    await problem('MemberTooSmall');
    assert.match((await problem('StateNearlyFull')).message, /of 4[23] MiB/);
    let answer;
    do answer = await create();
    while (answer.status === 201 && count < 50);
    assert.match(answer.body, /the cluster's state is full/);
    assert.is(answer.headers['retry-after'], undefined);
    assert.ok(count > 41, `only ${count - 39} more fitted`);
    await member.api.json('DELETE', `${configMaps}/c1`);
    assert.is((await create()).status, 201);
  } finally {
    await cluster.close();
  }
});

test.run();
