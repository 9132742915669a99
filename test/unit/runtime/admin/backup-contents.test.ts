// What a backup records when nodes fail it, with a stand-in for the cluster.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { saveContents } from '../../../../runtime/admin/backup/contents.ts';

const repository = { location: '/backups', password: 'secret', environment: {}, id: null };
const saved = { repositoryId: 'f00', snapshot: { id: 'abc', bytes: 1 } };

/** Two nodes, two claims and an image. `failureOf` gives a task's failure, if any. */
function save(failureOf, planned = {}, failureFields = {}) {
  const volumes = ['default/a', 'default/b'].map((claim) => ({ claim, name: 'volume' }));
  const nodes = ['one', 'two'];
  const plan = {
    nodes: nodes.map((name) => ({ name, isReady: true })),
    images: [{ digest: 'sha256:1', name: 'app:1', blobs: ['1'], nodes }],
    cluster: { id: 'c' },
    claims: volumes.map(({ claim, name }) => ({ claim, volume: name, fate: 'saved' })),
    ...planned,
  };
  let task;
  const client = {
    send: async () => ({ status: 200, body: JSON.stringify(task) }),
    async json(method, path, request) {
      if (path.endsWith('/plan')) return structuredClone(plan);
      if (method === 'GET') return { volumes, tasks: [] };
      const message = failureOf(request);
      const [namespace, name] = request.claim?.split('/') ?? [];
      const claim = { namespace, name };
      return (task = {
        metadata: { name: 'task', uid: '1' },
        claim,
        phase: message ? 'failed' : 'done',
        message,
        saved,
        ...(message && failureFields),
      });
    },
  };
  return saveContents(client, { repository, pauseMsMax: 0 });
}

test('a path that a second node does not find makes the backup incomplete', async () => {
  const { missing } = await save(({ action, node }) => action === 'check' && node === 'two' && "can't find it");
  assert.equal(missing, ["can't use the repository: can't find it"]);
});

test('a node that has no claim needs no restic', async () => {
  const { missing, images } = await save(({ node }) => node === 'one' && 'in any words', {}, { lacksRestic: true });
  assert.is(missing, undefined);
  assert.equal(images[0].images, [{ digest: 'sha256:1', name: 'app:1' }]);
});

test('a claim or an image that fails is recorded, and the rest is saved', async () => {
  const { missing, claims } = await save(({ claim, action }) => (claim === 'default/a' || action === 'images') && 'no');
  assert.equal(missing, ["can't back up claim default/a: no", "can't back up image app:1: no"]);
  assert.equal(
    claims.map(({ name }) => name),
    ['b'],
  );
});

test('every claim is listed, and one that no backup can save does not fail it', async () => {
  const fates = { a: 'saved', b: 'saved', scratch: 'excluded', nfs: 'skipped' };
  const claims = Object.entries(fates).map(([name, fate]) => ({ claim: `default/${name}`, fate, reason: fate }));
  const contents = await save(({ claim }) => claim === 'default/a' && 'no', { claims });
  assert.equal(contents.failed, [{ claim: 'default/a', reason: 'no' }]);
  assert.equal(contents.excluded, [{ claim: 'default/scratch', reason: 'excluded' }]);
  assert.equal(contents.skipped, [{ claim: 'default/nfs', reason: 'skipped' }]);
  assert.equal(contents.missing, ["can't back up claim default/a: no"]);
});

test('a claim that gets another volume during the backup is saved again', async () => {
  const claims = ['a', 'b'].map((name) => ({ claim: `default/${name}`, fate: 'saved', volume: `old-${name}` }));
  function switchAtSecond({ claim }) {
    if (claim === 'default/b') for (const each of claims) each.volume = each.volume.replace('old', 'new');
  }
  const contents = await save(switchAtSecond, { claims });
  assert.equal(
    contents.claims.map(({ volume }) => volume),
    ['new-a', 'new-b'],
  );
});

test.run();
