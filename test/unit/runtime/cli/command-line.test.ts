// What the command line refuses before it begins anything: exit code 2, and one line that a person can act
// on. And what `shoal dev` takes for ready.

import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { readyNodes } from '../../../../runtime/cli/dev.ts';
import { isOwnAddress } from '../../../../runtime/host/free-port.ts';
import { createProgress } from '../../../../runtime/client/progress.ts';
import { shoalCommand } from '../../../e2e/cluster.ts';

test('a wrong call ends with 2, and one line says why', async () => {
  const dir = join(mkdtempSync(join(tmpdir(), 'shoal-words-')), 'peer');
  const calls: readonly (readonly [string, RegExp])[] = [
    ['start --node-ip 999.1.1.1', /999\.1\.1\.1.* Expected an IPv4 address, or "auto"\.$/],
    ['start --api-host 127.0.0.1 machine-1', /'machine-1' is invalid\. Expected an IP address\.$/],
    ['start --listen foo', /'foo' is invalid\. Expected HOST:PORT/],
    ['start --listen elsewhere:7443', /Expected IP:PORT/],
    ['start --listen 127.0.0.1:99999', /with a port from 1 to 65535/],
    ['start --api-port 99999', /Expected a number from 1 to 65535\.$/],
    ['start --api-port 1e3', /Expected a whole number\.$/],
    ['start --name Not_A_Name', /can't be a node's name/],
    ['start --audit-log-path -', /needs both/],
    ['join 7443 --token aaaaaa.0123456789abcdef', /Expected HOST:PORT/],
    [`start --name ${'n'.repeat(64)}`, /at most 63 characters/],
    ['start --peer 127.0.0.1:7443', /use `shoal join`/],
    ['start --node-labels zone', /key=value/],
    ['join here --token let-me-in', /^shoal: not a token/],
    ['dev --peers 0', /Expected a number from 1 to 20\.$/],
    ['dev --api-port 65534', /leaves no ports for 3 peers$/],
    ['token create --ttl soon', /Expected a duration, such as 30m/],
    ['backup list --key-file key --repository=', /--repository URL.*`shoal backup schedule` shows/],
    ['backup verify --key-file key --repository=', /--repository URL.*`shoal backup schedule` shows/],
    ['reboot you@a --run update --run upgrade', /Give it once, and join the commands with &&/],
    ['role w member --move-claims', /are for the roles witness and server/],
    ['rollback', /Did you mean shoal deploy --rollback\?/],
    ['logs', /^shoal: unknown command 'logs' \(Did you mean shoal compose logs\?\)/],
    ['strat', /^shoal: unknown command 'strat' \(Did you mean start\?\) \(shoal --help/],
  ];
  const outcomes = await Promise.all(calls.map(([words]) => {
    const more = /^(start|join|dev)/.test(words) ? ['--dir', dir] : [];
    return shoalCommand(...words.split(' '), ...more);
  }));
  outcomes.forEach(({ code, stdout, stderr }, at) => {
    const [words, why] = calls[at] ?? ['', /^$/];
    assert.is(code, 2, `${words}: ${stdout}${stderr}`);
    assert.match(stderr.trimEnd(), why, words);
    assert.is(stderr.trimEnd().split('\n').length, 1, `${words}: ${stderr}`);
    assert.is(stdout, '', words);
  });
  assert.not(existsSync(dir), 'nothing of it is kept');
  rmSync(join(dir, '..'), { recursive: true });
});

test('the secret of a token is not said again', async () => {
  const { code, stderr } = await shoalCommand('token', 'delete', 'abcdef.0123456789abcdefg');
  assert.is(code, 2);
  assert.match(stderr, /expected a token or its six-character ID/);
  assert.not.match(stderr, /0123/);
});

test('an address that this machine does not have is known', async () => {
  assert.equal(await Promise.all(['127.0.0.1', '192.0.2.1'].map(isOwnAddress)), [true, false]);
});

test('what a peer without a quorum says of nodes is no proof that they are ready', () => {
  const node = { status: { conditions: [{ type: 'Ready', status: 'True' }] } };
  const answer = { status: 200, body: JSON.stringify({ items: [node, node] }), warning: '' };
  assert.is(readyNodes(answer), 2);
  const warning = '299 - "this peer has no quorum (unreachable voters: peer-2)"';
  assert.is(readyNodes({ ...answer, warning }), 0);
  assert.is(readyNodes({ ...answer, status: 503 }), 0);
});

test('what happens meanwhile stands above the step that goes on', () => {
  const said: string[] = [], out = { isTTY: true, write: (text: string) => said.push(text) };
  const progress = createProgress(out as unknown as NodeJS.WriteStream);
  progress.step('waiting');
  progress.note('peer-2 was killed');
  const plain = said.join('').replaceAll(/\u001b\[\d*[A-Za-z]/g, '');
  assert.is(plain, '\r… waiting\rpeer-2 was killed\n… waiting');
});

test.run();
