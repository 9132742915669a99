// The contract of the volumes port, which the real and the simulated adapter both meet.

import * as assert from 'uvu/assert';

export const files = (contents, extra = {}) => ({
  kind: 'files',
  memory: false,
  ...extra,
  files: Object.entries(contents).map(([path, data]) => ({ path, data, encoding: 'utf8', mode: 0o644 })),
});
export const empty = { kind: 'empty', memory: false };

/** Calls a port as promises. `open` takes the function that the adapter delivers to. */
export function clientOf(open) {
  const waiting = new Map();
  const port = open(({ op, event }) => waiting.get(op)(event));
  const call = (request) =>
    new Promise((resolve) => {
      const op = String(waiting.size);
      waiting.set(op, resolve);
      port.call(op, request);
    });
  async function must(request) {
    const reply = await call(request);
    assert.ok(reply.ok, reply.message);
    return reply;
  }
  return {
    call,
    must,
    setUp: async (name, source, extra = {}) => (await must({ call: 'set-up', pod: 'a', name, source, ...extra })).path,
    subPath: (volumePath, subPath) => call({ call: 'sub-path', pod: 'a', name: 'web.0', volumePath, subPath }),
    tearDown: (pod = 'a') => must({ call: 'tear-down', pod }),
    pods: async () => (await must({ call: 'list' })).pods,
  };
}

/** `createNode` gives `open`, `read` (null for a missing file), `write` and an existing `hostPath`. */
export function volumesContract(test, adapter, createNode) {
  const check = (title, body) =>
    test(`${adapter}: ${title}`, () => {
      const node = createNode();
      return body(clientOf(node.open), node);
    });

  for (const memory of [false, true]) {
    const medium = memory ? 'in memory' : 'on disk';

    check(`an empty volume ${medium} outlives the peer, but not its pod`, async (volumes, { open, read, write }) => {
      const path = await volumes.setUp('scratch', { ...empty, memory });
      write(`${path}/file`, 'x'.repeat(100_000));
      const restarted = clientOf(open);
      assert.is(await restarted.setUp('scratch', { ...empty, memory }), path);
      const { bytes } = await restarted.must({ call: 'measure', pod: 'a', names: ['scratch', 'unused'] });
      assert.ok(bytes.scratch >= 100_000 && bytes.scratch < 200_000, String(bytes.scratch));
      assert.is(bytes.unused, 0);
      assert.equal(await restarted.pods(), ['a']);
      await restarted.tearDown();
      await restarted.tearDown();
      assert.equal([read(`${path}/file`), await restarted.pods()], [null, []]);
    });

    check(`an update of files ${medium} adds, changes and removes them`, async (volumes, { read }) => {
      const path = await volumes.setUp('config', files({ kept: '1', gone: '1', 'a/b': '1' }, { memory }));
      const next = files({ kept: '2', a: 'now a file' }, { memory });
      next.files.push({ path: 'new/deep', data: btoa('bytes'), encoding: 'base64', mode: 0o400 });
      assert.is(await volumes.setUp('config', next), path);
      assert.equal(
        ['kept', 'gone', 'a', 'new/deep'].map((name) => read(`${path}/${name}`)),
        ['2', null, 'now a file', 'bytes'],
      );
    });
  }

  check('a refused update keeps the old files', async (volumes, { read }) => {
    const path = await volumes.setUp('config', files({ key: '1' }));
    const reply = await volumes.call({ call: 'set-up', pod: 'a', name: 'config', source: files({ '../out': '2' }) });
    assert.equal([reply, read(`${path}/key`)], [{ ok: false, message: 'invalid path: ../out' }, '1']);
  });

  check('only delete-local deletes the data of a claim', async (volumes, { read, write }) => {
    const local = { kind: 'local', handle: 'pvc-1' };
    const [path, shared] = await Promise.all([
      volumes.setUp('data', local),
      volumes.setUp('data', local, { pod: 'b' }),
    ]);
    assert.is(shared, path);
    const other = await volumes.setUp('other', { kind: 'local', handle: 'pvc-10' });
    write(`${other}/row`, 'other');
    write(`${(await volumes.subPath(path, 'pg/data')).path}/row`, 'committed');
    await volumes.tearDown();
    await volumes.tearDown('b');
    assert.is(read(`${path}/pg/data/row`), 'committed');
    const { amounts } = await volumes.must({ call: 'measure-deleted', handle: 'pvc-1' });
    assert.ok(amounts.bytes >= 'committed'.length && amounts.inodes >= 3, JSON.stringify(amounts));
    const isMarked = async (marks) =>
      (await volumes.must({ call: 'measure-deleted', handle: 'pvc-1', marks })).isMarked;
    assert.equal([await isMarked(false), await isMarked(true), await isMarked(false)], [undefined, true, true]);
    assert.equal(await volumes.call({ call: 'find-deleted', handle: 'pvc-1' }), { ok: true });
    assert.equal([await isMarked(false), await isMarked(true)], [undefined, true]);
    await volumes.setUp('data', { kind: 'local', handle: 'pvc-1' });
    assert.equal([await isMarked(false), await isMarked(true)], [undefined, true]);
    for (let i = 0; i < 2; i += 1) await volumes.must({ call: 'delete-local', handle: 'pvc-1' });
    for (const call of ['find-deleted', 'measure-deleted'])
      assert.equal(await volumes.call({ call, handle: 'pvc-1' }), { ok: true, isMissing: true });
    assert.equal([read(`${path}/pg/data/row`), read(`${other}/row`)], [null, 'other']);
  });

  check('a claim that was used before is never created again', async (volumes, { write }) => {
    const used = {
      call: 'set-up',
      pod: 'a',
      name: 'data',
      source: { kind: 'local', handle: 'pvc-1', mustExist: true },
    };
    const measure = async () => (await volumes.must({ call: 'measure-local', handle: 'pvc-1' })).bytes['pvc-1'];
    assert.match((await volumes.call(used)).message, "the volume's data is missing");
    assert.is(await measure(), undefined);
    assert.is((await volumes.must({ call: 'measure-local', handle: 'pvc-1' })).isMissing, true);
    const path = await volumes.setUp('data', { kind: 'local', handle: 'pvc-1' });
    write(`${path}/file`, 'x'.repeat(100_000));
    assert.is((await volumes.must(used)).path, path);
    assert.ok((await measure()) >= 100_000);
  });

  check('tear-down leaves host paths and other pods alone', async (volumes, { read, write, hostPath }) => {
    const host = await volumes.setUp('host', { kind: 'host', path: hostPath, type: 'Directory' });
    const neighbour = await volumes.setUp('secret', files({ key: '1' }, { memory: true }), { pod: 'ab' });
    write(`${host}/file`, 'kept');
    await volumes.tearDown();
    assert.equal([read(`${host}/file`), read(`${neighbour}/key`), await volumes.pods()], ['kept', '1', ['ab']]);
  });

  check('a subPath may be a file, and may not leave the volume', async (volumes, { read }) => {
    for (const version of ['1', '2']) {
      const path = await volumes.setUp('config', files({ 'app.ini': version }));
      assert.is(read((await volumes.subPath(path, 'app.ini')).path), version);
      assert.equal(await volumes.subPath(path, '../other'), {
        ok: false,
        message: 'the path leads outside the volume',
      });
    }
  });

  check("a pod's calls run in order", async (volumes, { read }) => {
    const write = (text) => volumes.must({ call: 'write-file', pod: 'a', name: 'hosts', text });
    const [first, second] = await Promise.all([write('a long text'), write('short')]);
    assert.equal([first.path, read(first.path)], [second.path, 'short']);
    await Promise.all([volumes.setUp('config', files({ key: '1' })), volumes.tearDown()]);
    assert.equal(await volumes.pods(), []);
  });
}
