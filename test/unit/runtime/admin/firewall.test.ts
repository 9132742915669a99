// What `shoal install` opens in ufw and firewalld, and what `shoal uninstall` closes, against mocks of their commands.

import { mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createFirewalld } from '../../../../runtime/admin/firewall/firewalld.ts';
import { describePort, neededPorts } from '../../../../runtime/admin/firewall/needs.ts';
import { createUfw } from '../../../../runtime/admin/firewall/ufw.ts';

const settings = { listen: '0.0.0.0:7443', apiPort: 6443, runtime: 'docker' };
const needs = (changes = {}, podRange = '10.244.0.0/16') => ({
  ports: neededPorts({ ...settings, ...changes }, false).filter(({ protocol }) => protocol === 'tcp'),
  podRange,
});

/** Like ufw, it replaces a rule for the same traffic, whatever its action or comment. */
function mockUfw(initial) {
  const state = { rules: [...initial] },
    traffic = (rule) => rule.replace(/^\w+ | comment .*/g, '');
  const ufw = createUfw(async (_, ...words) => {
    const [verb] = words,
      text = words
        .join(' ')
        .replace(/^delete /, '')
        .replace(/comment (.*)/, "comment '$1'");
    if (verb === 'show') return ['Added user rules:', ...state.rules.map((rule) => `ufw ${rule}`)].join('\n');
    if (verb === 'delete' || verb === 'allow')
      state.rules = state.rules.filter((rule) => traffic(rule) !== traffic(text));
    if (verb === 'allow') state.rules.push(text);
    return '';
  });
  return { ufw, state };
}

test("the ports follow the peer's flags and the features that it has", () => {
  assert.equal(neededPorts(settings, false).map(describePort), [
    '7443/tcp (peers)',
    '6443/tcp (Kubernetes API)',
    '8472/udp (VXLAN)',
    '51871/udp (WireGuard)',
  ]);
  assert.equal(
    neededPorts({ listen: '[::]:7000', apiPort: 443, runtime: 'process' }, true).map(
      (port) => describePort(port).split(' ')[0],
    ),
    ['7000/tcp', '443/tcp', '8472/udp', '51871/udp', '8473/tcp', '8473/udp', '10810-10909/tcp'],
  );
});

test('ufw gets what it lacks, follows changes, and ends as it began', async () => {
  const theirs = ['limit 22/tcp', "allow 80/tcp comment 'web'", 'allow out 7443/tcp', 'allow 6443/udp'],
    { ufw, state } = mockUfw(theirs);
  const first = await ufw.plan(needs());
  assert.equal(first.opens, ['7443/tcp (peers)', '6443/tcp (Kubernetes API)', 'traffic from 10.244.0.0/16 (pods)']);
  assert.equal(state.rules, theirs);
  await first.apply();
  assert.equal((await ufw.plan(needs())).opens, []);
  await (await ufw.plan(needs({ apiPort: 8443 }, '10.9.0.0/16'))).apply();
  assert.equal(
    state.rules.slice(theirs.length),
    ['7443/tcp', '8443/tcp', 'from 10.9.0.0/16'].map((rule) => `allow ${rule} comment 'shoal install'`),
  );
  assert.equal([await ufw.close(), await ufw.close(), state.rules], [true, false, theirs]);
});

test('a port that the operator has a rule for is neither widened nor taken over', async () => {
  for (const rule of [
    'allow 6443/tcp',
    'deny 6443',
    'limit log 6443/tcp',
    'allow 80,6443/tcp',
    "allow 6443/tcp comment 'mine'",
    'allow from 192.0.2.0/24 to any port 6443 proto tcp',
    'allow in on eth1 to any port 6443',
  ]) {
    const theirs = [rule, 'allow from 10.244.0.0/16'],
      { ufw, state } = mockUfw(theirs),
      change = await ufw.plan(needs());
    assert.equal(change.opens, ['7443/tcp (peers)'], rule);
    await change.apply();
    await ufw.close();
    assert.equal(state.rules, theirs);
  }
});

test('a machine without ufw has nothing to open or close', async () => {
  const ufw = createUfw(() => Promise.reject(new Error('not found')));
  assert.equal([await ufw.isActive(), await ufw.close()], [false, false]);
});

test("firewalld gets two policies, is reloaded only for a change, and keeps the operator's", async () => {
  const folder = mkdtempSync(join(tmpdir(), 'shoal-firewalld-'));
  let loaded = '',
    reloads = 0;
  const firewalld = createFirewalld(async (_, flag) => {
    if (flag === '--reload') [loaded, reloads] = [readdirSync(folder).join(' ').replaceAll('.xml', ''), reloads + 1];
    return loaded;
  }, folder);
  try {
    writeFileSync(join(folder, 'mine.xml'), '<policy/>');
    await (await firewalld.plan(needs())).apply();
    assert.match(readFileSync(join(folder, 'shoal-input.xml'), 'utf8'), '<port port="7443" protocol="tcp"/>');
    assert.match(readFileSync(join(folder, 'shoal-forward.xml'), 'utf8'), '<destination address="10.244.0.0/16"/>');
    const again = await firewalld.plan(needs());
    await again.apply();
    assert.equal([again.opens, reloads], [[], 1]);
    assert.equal((await firewalld.plan(needs({ apiPort: 8443 }))).opens, ['8443/tcp (Kubernetes API)']);
    assert.equal([await firewalld.close(), readdirSync(folder), loaded], [true, ['mine.xml'], 'mine']);

    writeFileSync(join(folder, 'shoal-input.xml'), '<policy/>');
    assert.match(await firewalld.plan(needs()).catch(({ message }) => message), 'rename that policy');
    assert.is(await firewalld.close(), false);
  } finally {
    rmSync(folder, { recursive: true });
  }
});

test.run();
