// Which checkouts count as another project of the same name, with real Git.

import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { beforeAll } from '../../../../before-all.ts';
import { createRandom } from '../../../../../cluster/random.ts';
import { merged } from '../../../../../runtime/admin/deploy/live/choices.ts';
import { commitIn } from '../../../../../runtime/admin/deploy/releases/origin.ts';
import {
  checkoutIds,
  repositoryName,
  withCheckoutIds,
} from '../../../../../runtime/admin/deploy/sources/checkout-ids.ts';
import { signOfOtherProject } from '../../../../../runtime/admin/deploy/sources/other-project.ts';
import { encodeSettings, settingsIn } from '../../../../../runtime/admin/deploy/sources/settings.ts';
import { selectorOf } from '../../../../../runtime/admin/deploy/translate/context.ts';
import { settleCheckout } from '../../../../../runtime/cli/deploy/takeover.ts';

let root = '';
beforeAll(test, () => (root = realpathSync(mkdtempSync(join(tmpdir(), 'shoal-checkouts-')))));
test.after(() => rmSync(root, { recursive: true }));

const git = (folder, ...args) =>
  execFileSync('git', [
    '-C',
    join(root, folder),
    '-c',
    'user.name=test',
    '-c',
    'user.email=test@example.test',
    ...args,
  ]);
const billing = { web: { image: 'acme/billing:1', restart: 'always', environment: { A: '1', B: '2' } } };

function write(folder, services = billing) {
  const directory = join(root, folder);
  const file = join(directory, 'compose.yaml');
  mkdirSync(directory, { recursive: true });
  writeFileSync(file, JSON.stringify({ services }));
  return { directory, files: [{ path: 'compose.yaml', settings: settingsIn(file) }], project: { services } };
}

/** A repository with one commit of its own, like a shallow clone. */
function repository(folder, remote) {
  const checkout = write(`${folder}/docker`);
  git(folder, 'init', '-q');
  git(folder, 'add', '.');
  git(folder, 'commit', '-qm', folder);
  git(folder, 'remote', 'add', 'origin', remote);
  return checkout;
}

/** Returns a function that judges a second checkout. */
async function deployFrom({ directory, files }, { isRecorded = true } = {}) {
  const workload = {
    spec: { template: { spec: { containers: [{ image: `acme/billing:1@sha256:${'0'.repeat(64)}` }] } } },
  };
  const sources = { files: [{ path: 'compose.yaml', settings: encodeSettings(files[0].settings) }] };
  const release = { number: 1, commit: await commitIn(directory), units: [{ name: 'web', workload, sources }] };
  const releases = { releases: [release], current: 1, takenDown: [] };
  const known = isRecorded ? await checkoutIds(directory) : [];
  return async (checkout) =>
    signOfOtherProject({ checkout, ids: await checkoutIds(checkout.directory), known, releases });
}

test('clones and forks pass whatever they change, and another repository or a sibling folder does not', async () => {
  const judge = await deployFrom(repository('owner', 'git@example.com:acme/billing.git'));
  const rewritten = { web: { image: 'other/thing' } };
  repository('ci', 'https://job:token@mirror.example.com/Acme/billing');
  assert.is(await judge(write('ci/docker', rewritten)), null);
  git('.', 'clone', '-q', 'owner', 'fork');
  assert.is(await judge(write('fork/docker', rewritten)), null, 'cloned from a folder');
  git('fork', 'remote', 'set-url', 'origin', 'git@example.com:ada/money.git');
  assert.is(await judge(write('fork/docker', rewritten)), null);

  assert.match(await judge(repository('blog', 'git@example.com:acme/blog.git')), 'another Git repository');
  assert.match(await judge(repository('namesake', 'git@example.com:ada/billing.git')), 'another Git repository');
  assert.match(await judge(write('ci/blog/docker')), 'from ./docker/ of this repository');
  rmSync(join(root, 'ci/docker'), { recursive: true });
  assert.is(await judge(write('ci/blog/docker')), null, 'moved');
});

test('after a takeover, the earlier repository needs consent again', async () => {
  const first = repository('first', 'git@example.com:acme/first.git');
  const second = repository('second', 'git@example.com:acme/second.git');
  const installed = [{ kind: 'Deployment', metadata: { name: 'web', labels: selectorOf('web') } }];
  const releases = { releases: [], lastNumber: 0, takenDown: [] };
  let choices = {};
  async function deploy(checkout, flags) {
    const facts = { isProtected: true, installed: releases.lastNumber === 0 ? [] : installed, choices };
    const ids = await checkoutIds(checkout.directory);
    const named = { ...checkout, project: { ...checkout.project, name: 'docker' } };
    choices = merged(choices, await settleCheckout({ checkout: named, ids, facts, releases }, flags));
    releases.releases.push({ number: ++releases.lastNumber, commit: await commitIn(checkout.directory), units: [] });
    return 'deployed';
  }
  await deploy(first, {});
  await deploy(second, { confirm: 'docker' });
  assert.match(await deploy(first, { yes: true }).catch(String), 'another Git repository');
  assert.is(await deploy(second, { yes: true }), 'deployed');
});

test('without Git, another folder must resemble the deployed file', async () => {
  for (const isRecorded of [true, false]) {
    const judge = await deployFrom(write('plain'), { isRecorded });
    const withWeb = (changes) => write('copy', { web: { ...billing.web, ...changes } });
    assert.is(await judge(withWeb({ image: 'registry.example.com/ada/billing:2', environment: { A: '3' } })), null);
    assert.is(await judge(withWeb({ image: 'acme/blog:1' })), 'web would run acme/blog:1 instead of acme/billing:1');
    assert.match(await judge(write('copy', { web: { build: '.', restart: 'always' } })), 'lacks most');
    assert.is((await judge(write('plain', { app: { image: 'blog' } }))) === null, isRecorded, 'its own folder');
  }
});

test("a repository's name is the same by every protocol, host and login", () => {
  const random = createRandom(1);
  const pick = (...items) => items[random.below(items.length)];
  for (let count = 0; count < 300; count++) {
    const start = pick('https://', 'ssh://', 'git+ssh://', '');
    const host = pick('', 'git@', start && 'job:t0ken@') + pick('example.com', 'work', '10.0.0.1');
    const separator = start === '' ? pick(':', ':/') : pick('/', ':2222/');
    const path =
      pick('', 'v3/', 'scm/group/') + pick('acme/', 'Acme/', 'acme/_git/') + pick('shop', 'shop.git', 'shop.git/');
    assert.is(repositoryName(start + host + separator + path), 'acme/shop', start + host + separator + path);
  }
  for (const url of ['/srv/acme/shop', '../shop', 'file:///srv/acme/shop']) assert.is(repositoryName(url), null, url);
});

test("the folders of CI jobs don't push a repository out of the record", () => {
  const repositoryId = { repository: 'a', path: '' };
  let known = [repositoryId];
  for (let run = 0; run < 100; run++) known = withCheckoutIds(known, [{ folder: String(run) }]);
  assert.equal([known.length, known[0], known.at(-1)], [17, repositoryId, { folder: '99' }]);
});

test.run();
