// The Debian package and `shoal install` share a check, which refuses an upgrade unless the cluster has the assumed
// feature level or is stopped.

import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { assumedLevel, levelPath } from '../../../cluster/release.ts';
import { unitText } from '../../../runtime/admin/service/service-unit.ts';
import { refuseOldClusterOf } from '../../../runtime/admin/service/upgradable.ts';
import { createAuthority, issueClient, issueServing } from '../../../runtime/api/http/certificates.ts';
import { writeKubeconfig } from '../../../runtime/api/http/kubeconfig.ts';
import { maintainerScript } from '../../../tools/release/debian.ts';

const authority = await createAuthority('test');
const serving = await issueServing(authority, 'api', [], ['127.0.0.1']);
const strangers = await issueServing(await createAuthority('other'), 'api', [], ['127.0.0.1']);
const user = await issueClient(authority, 'user', []);

/** Each member is a function from a path to a body or an error code. Undefined hangs up. */
const current = (level) => (path) => (path === levelPath ? { level } : 403);
const older = (level) => (path) => (path === levelPath ? 404 : { upgrade: { level } });
const olderToWorker = () => 403;
const hangsUp = () => undefined;
const ofOtherCluster = () => ({ level: 1 });
const stopped = null;

async function serve(member) {
  const server = createServer(member === ofOtherCluster ? strangers : serving, ({ url, socket }, response) => {
    const answer = member(url);
    if (answer === undefined) socket.destroy();
    else response.writeHead(typeof answer === 'number' ? answer : 200).end(JSON.stringify(answer));
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  return server;
}

/** Runs `body` with the data directory and the unit of a peer whose kubeconfig names these members. */
async function withPeer(members, { file = 'kubeconfig', isRunning = false }, body) {
  const root = mkdtempSync(join(tmpdir(), 'shoal-preinst-'));
  const [dir, unit] = [join(root, 'my data'), join(root, 'shoal.service')];
  const servers = await Promise.all(members.map(serve));
  // A stopped member's port is taken on one address, so that nobody else can listen on all.
  const hostOf = (index) => (members[index] === stopped ? '127.0.0.2' : '127.0.0.1');
  const peers = servers.map((each, i) => ({ name: `m${i}`, server: `https://${hostOf(i)}:${each.address().port}` }));
  const peer = isRunning ? execFile('sh', ['-c', 'read shoal']) : null;
  try {
    mkdirSync(dir);
    writeKubeconfig(join(dir, file), authority.cert, user, peers, 'm0');
    writeFileSync(unit, `X-DataDirectory=${dir}\nExecStart=${root}/bin/node\n`);
    if (peer !== null) writeFileSync(join(dir, 'pid'), String(peer.pid));
    return await body({ root, dir, unit });
  } finally {
    peer?.kill();
    for (const server of servers) server.close();
    rmSync(root, { recursive: true });
  }
}

const refusalOf = ({ dir, unit }) =>
  refuseOldClusterOf(dir, unit).then(
    () => 'none',
    ({ message }) => message,
  );

const worker = { file: 'worker.kubeconfig' };
const running = { isRunning: true };
const tooOld = `nothing was changed: the cluster runs at feature level ${assumedLevel - 1},`;
const unknown = 'nothing was changed: no member said whether';

for (const [title, members, peer, refusal] of [
  ['a cluster at the assumed level goes ahead', [hangsUp, older(assumedLevel)], running, 'none'],
  ['a member that is behind does not count', [older(assumedLevel - 1), current(assumedLevel)], {}, 'none'],
  ['a stopped cluster goes ahead', [stopped], {}, 'none'],
  ['a stopped peer that the others have forgotten goes ahead', [() => 401, ofOtherCluster], {}, 'none'],
  ['a stopped member asks the others', [stopped, older(assumedLevel - 1)], {}, tooOld],
  ['a member that gives no answer is not taken for stopped', [stopped, hangsUp], {}, unknown],
  ['a member that fails is not taken for stopped', [() => 500], {}, unknown],
  ['a running peer that reaches nobody is refused', [stopped], { ...worker, ...running }, unknown],
  ['a worker goes ahead once a member is upgraded', [olderToWorker, current(assumedLevel)], worker, 'none'],
  ['a worker is refused in an old cluster', [olderToWorker, current(assumedLevel - 1)], worker, tooOld],
  ['a worker waits for its members', [olderToWorker], worker, 'Upgrade the members first'],
]) {
  test(title, async () => assert.match(await withPeer(members, peer, refusalOf), refusal));
}

test('the release that is installed can be installed again, whoever answers', () =>
  withPeer([hangsUp], running, async (peer) => {
    writeFileSync(peer.unit, unitText({ command: ['/s'], dir: peer.dir, shutdownGraceMs: 0 }));
    assert.is(await refusalOf(peer), 'none');
  }));

/** Runs the script with its paths moved into a folder. */
const preinst = (action, members) =>
  withPeer(members, {}, ({ root }) => {
    mkdirSync(join(root, 'bin'));
    symlinkSync(process.execPath, join(root, 'bin/node'));
    const script = maintainerScript('preinst').replaceAll(/\/usr\/lib\/shoal|\/etc\/systemd\/system/g, root);
    writeFileSync(join(root, 'preinst'), script);
    return promisify(execFile)('sh', [join(root, 'preinst'), action]).then(
      () => ({ code: 0 }),
      (error) => error,
    );
  });

test('the package refuses a cluster below the assumed level, with the ways forward', async () => {
  const { code, stderr } = await preinst('upgrade', [older(assumedLevel - 1)]);
  assert.is(code, 1);
  assert.match(stderr, `shoal: ${tooOld}`);
  assert.match(stderr, "run 'systemctl stop shoal' on every node");
});

test('the package upgrades a current cluster, and asks nobody at its first installation', async () => {
  assert.equal(await preinst('upgrade', [older(assumedLevel)]), { code: 0 });
  assert.equal(await preinst('install', [older(1)]), { code: 0 });
});

test.run();
