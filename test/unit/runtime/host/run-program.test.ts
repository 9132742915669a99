// Running a program: its input and outputs, and the ways in which it is stopped.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { MissingProgram, runProgram } from '../../../../runtime/host/run-program.ts';
import type { ProgramOptions } from '../../../../runtime/host/run-program.ts';

const sh = (script: string, options?: ProgramOptions) => runProgram(['sh', '-c', script], options);

test('it keeps the end of the output and the start of the errors', async () => {
  assert.equal(await sh('cat; printf abcdef >&2; exit 3', { input: ['123', '456'], outputCharsMax: 4 }), {
    code: 3,
    output: '3456',
    errors: 'abcd',
    timedOut: false,
  });
  assert.is((await sh('exit 4', { input: ['x'.repeat(2 ** 20)] })).code, 4, 'a program that reads nothing');
  assert.instance(await runProgram(['shoal-no-such-program']).catch((error) => error), MissingProgram);
});

test('a program that takes too long is killed', async () => {
  const { code, timedOut } = await sh('exec sleep 600', { timeoutMs: 50 });
  assert.equal({ code, timedOut }, { code: null, timedOut: true });
});

test('with a grace period, its children are interrupted and then killed', async () => {
  const stopping = new AbortController(),
    lines: string[] = [];
  function onLine(line: string): void {
    lines.push(line);
    stopping.abort(new Error('stopped'));
  }
  const script = `(trap '' INT; echo ready; exec sleep 600); true`;
  assert.match(await sh(script, { signal: stopping.signal, graceMs: 50, onLine }).catch(String), 'stopped');
  assert.equal(lines, ['ready']);
});

test.run();
