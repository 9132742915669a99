// Programs that can't be started while PATH holds a folder that the user can't enter, as it does after `su`.

import { mkdirSync, mkdtempSync, rmdirSync, rmSync, writeFileSync } from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createExecPlugin } from '../../../../runtime/client/exec-plugin.ts';
import { runTool } from '../../../../runtime/host/command.ts';
import { runProgram } from '../../../../runtime/host/run-program.ts';
import { startProgram } from '../../../../sim/serve/program.ts';

// Root may enter any folder, and a shell would undo `seteuid`.
if (process.getuid() === 0) process.setuid(65534);
const dir = mkdtempSync('/tmp/shoal-path-');
mkdirSync(`${dir}/closed`, { mode: 0 });
writeFileSync(`${dir}/plain-file`, '');
process.env.PATH = `${dir}/closed:${dir}:/usr/bin:/bin`;
test.after(() => {
  rmdirSync(`${dir}/closed`);
  rmSync(dir, { recursive: true });
});

const plugin = async (command) => createExecPlugin().credentials({ fields: { exec: { command } } }, {});
const operator = (command) => startProgram({ command: [command], env: {}, dir }, '').exited;

for (const [what, start, missing, denied] of [
  ['a program', (name) => runProgram([name]), 'is not installed', 'EACCES'],
  ['a tool', async (name) => (await runTool(name, [])).error, 'not found', 'Permission denied'],
  ['a credential plugin', plugin, 'is not installed', 'EACCES'],
  ['an operator', operator, 'no such program', 'not executable'],
]) {
  test(`${what} that is missing is told from one that is not executable`, async () => {
    assert.match(await start('no-such-program').catch(String), missing);
    assert.match(await start('plain-file').catch(String), denied);
  });
}

test.run();
