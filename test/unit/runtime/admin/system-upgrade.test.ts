// Tests the script of `shoal reboot --upgrade` with the real apt and dpkg, in a temporary root with made-up packages.

import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { once } from 'node:events';
import {
  appendFileSync,
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { servicePaths } from '../../../../runtime/admin/service/service-unit.ts';
import { finishDpkg } from '../../../../runtime/admin/ssh/apt.ts';
import { upgradeScript } from '../../../../runtime/admin/ssh/system-upgrade.ts';

const hasApt = ['apt-get', 'python3'].every((program) => spawnSync(program, ['--version']).status === 0);
if (!hasApt) console.log('SKIP it needs apt-get and python3');
const withApt = hasApt ? test : test.skip;

// Drop the `finishDpkg` step, which would act on this computer's real packages.
const script = upgradeScript(new Set(['apt-get']))
  .replace(finishDpkg, '')
  .replaceAll(servicePaths.stopPods, 'stop-pods');
let root;
let options;

function write(path, text) {
  mkdirSync(dirname(join(root, path)), { recursive: true });
  appendFileSync(join(root, path), text);
}

function publish(name, version, relations = '') {
  const id = `${name}-${version}`;
  const control = `Package: ${name}\nVersion: ${version}\nArchitecture: all\nMaintainer: nobody\n${relations}Description: made up\n`;
  write(`${id}/DEBIAN/control`, control);
  write(`${id}/DEBIAN/conffiles`, `/etc/${name}.conf\n`);
  write(`${id}/etc/${name}.conf`, `version ${version}\n`);
  execFileSync('dpkg-deb', ['--build', id, `repository/${id}.deb`], options);
  const file = readFileSync(join(root, `repository/${id}.deb`));
  write(
    'repository/Packages',
    `${control}Filename: ./${id}.deb\nSize: ${file.length}\nSHA256: ${hash('sha256', file)}\n\n`,
  );
}

const shell = (command) => execFileSync('sh', ['-c', command], options);
const installed = () => shell('dpkg-query --admindir=var/lib/dpkg --show').trim().replaceAll('\t', '=').split('\n');

test.before.each(() => {
  root = mkdtempSync(join(tmpdir(), 'shoal-apt-'));
  const env = { APT_CONFIG: join(root, 'apt.conf'), PATH: `${root}/bin:${process.env.PATH}:/usr/sbin:/sbin` };
  options = { cwd: root, env, encoding: 'utf8', stdio: 'pipe' };
  for (const path of ['var/lib/dpkg/status', 'var/lib/apt/lists/lock', 'var/cache/apt/archives/lock']) write(path, '');
  write('var/log/apt/term.log', '');
  write('repository/Packages', '');
  write('etc/apt/sources.list', `deb [trusted=yes] file:${root}/repository ./\n`);
  write('apt.conf', `Dir "${root}";\nDir::State::status "${root}/var/lib/dpkg/status";\n`);
  write('apt.conf', `DPkg::Options { "--root=${root}"; "--log=${root}/dpkg.log"; "--force-not-root"; };\n`);
});

test.after.each(() => rmSync(root, { recursive: true }));

withApt('an upgrade installs a new kernel, keeps an edited file, and removes no package', () => {
  for (const name of ['daemon', 'image-1', 'rival']) publish(name, 1);
  publish('kernel', 1, 'Depends: image-1\n');
  shell('apt-get update && apt-get -y install daemon kernel rival');
  writeFileSync(join(root, 'etc/daemon.conf'), 'my setting\n');
  publish('daemon', 2);
  publish('image-2', 1);
  publish('kernel', 2, 'Depends: image-2\n');
  publish('rival', 2, 'Conflicts: image-1\n');
  shell(script);
  assert.equal(installed(), ['daemon=2', 'image-1=1', 'image-2=1', 'kernel=2', 'rival=1']);
  assert.is(readFileSync(join(root, 'etc/daemon.conf'), 'utf8'), 'my setting\n');
});

withApt('the pods are stopped while Docker is upgraded, and for no other package', () => {
  const versions = 'dpkg-query --admindir=var/lib/dpkg --show docker-ce other';
  write('bin/systemctl', `#!/bin/sh\necho $1 $(ls stop-pods 2>/dev/null) $(${versions}) >>calls\n`);
  chmodSync(join(root, 'bin/systemctl'), 0o755);
  for (const name of ['docker-ce', 'other']) publish(name, 1);
  shell('apt-get update && apt-get -y install docker-ce other');
  publish('other', 2);
  shell(script);
  assert.not(existsSync(join(root, 'calls')));
  for (const name of ['docker-ce', 'other']) publish(name, 3);
  shell(script);
  assert.is(shell('cat calls'), 'stop stop-pods docker-ce 1 other 2\nrestart docker-ce 3 other 2\n');
  assert.equal(installed(), ['docker-ce=3', 'other=3']);
});

withApt('an upgrade waits while another process has locked the package lists', async () => {
  const hold =
    'import fcntl; file = open("var/lib/apt/lists/lock", "w"); fcntl.lockf(file, fcntl.LOCK_EX); input("held")';
  const holder = spawn('python3', ['-c', hold], { cwd: root });
  await once(holder.stdout, 'data');
  const upgrade = spawn('sh', ['-c', script], options);
  let output = '';
  upgrade.stdout.on('data', (chunk) => {
    output += chunk;
    if (output.includes('Could not get lock')) holder.kill();
  });
  const [code] = await once(upgrade, 'close');
  holder.kill();
  assert.match(output, 'Could not get lock');
  assert.is(code, 0, output);
});

withApt("an upgrade fails if a repository can't be read", () => {
  rmSync(join(root, 'repository'), { recursive: true });
  assert.is(spawnSync('sh', ['-c', script], options).status, 100);
});

test('there is no upgrade script for a machine without apt or dnf', () => {
  assert.is(upgradeScript(new Set(['tar'])), null);
});

test.run();
