// An exec must end with its container, even if Docker leaves its stream open.

import { PassThrough } from 'node:stream';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { closeIfOrphaned } from '../../../../runtime/engines/docker/orphaned-exec.ts';
import { until } from '../../../until.ts';

test('the stream closes only once the container is gone and its output has been read', async () => {
  const stream = new PassThrough();
  let statusCode = 500;
  let looks = 0;
  async function inspect() {
    looks += 1;
    throw Object.assign(new Error('failed'), { statusCode });
  }
  async function expectOpen() {
    looks = 0;
    await until('two looks', () => looks > 1);
    assert.not(stream.destroyed);
  }
  closeIfOrphaned(stream, { inspect }, 1);
  await expectOpen();
  stream.write('output');
  statusCode = 404;
  await expectOpen();
  stream.resume();
  await until('the end', () => stream.destroyed);
});

test.run();
