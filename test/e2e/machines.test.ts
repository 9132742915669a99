// What happens to real machines: slips when joining, clones, new addresses, and a recovery.
// The tests share four hosts and build on each other.

import { cpSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { until } from './cluster.ts';
import { patienceMs, peerOn, printLogs, shoalCommand } from './host-cluster.ts';
import { needingHosts, startHosts } from './hosts.ts';

let hosts, peers, one, two, three, spare, token, failed;
const onHosts = needingHosts(test, false);
const home = (peer) => dirname(peer.kubeconfig);
const shoal = (peer, ...args) => peer.run([...shoalCommand, ...args, '--dir', home(peer)]);
const start = (peer, ...args) => peer.start([...shoalCommand, ...args, '--runtime', 'process']);
const eventually = (what, look) => until(what, look, patienceMs);
const statusSays = (peer, pattern) =>
  eventually(String(pattern), async () => pattern.test((await shoal(peer, 'status')).stdout));
const knowsServer = (peer, ip) => eventually(ip, () => readFileSync(peer.kubeconfig, 'utf8').includes(`//${ip}:6443`));
const ip = (peer, ...lines) => peer.ok(['ip', '-batch', '-'], `${lines.join('\n')}\n`);
const readdress = (peer, address) => ip(peer, 'address flush dev eth0', `address add ${address}/24 dev eth0`);

function step(name, body) {
  onHosts(name, async () => {
    assert.not(failed, 'an earlier step failed');
    await body().catch((error) => {
      failed = true;
      printLogs(peers ?? []);
      throw error;
    });
  });
}

test.after(async () => {
  await Promise.all((peers ?? []).map((peer) => peer.stop('SIGKILL')));
  await hosts?.close();
});

step('slips when joining are explained, and a refused token is forgotten', async () => {
  hosts = await startHosts({ lans: [0, 0, 0, 0], docker: false });
  peers = hosts.all.map(peerOn);
  [one, two, three, spare] = peers;
  for (const peer of [one, two]) {
    await ip(
      peer,
      'link add docker0 up type veth peer name enp1s0',
      'link set enp1s0 up',
      'address add 172.17.0.1/16 dev docker0',
      `address add 192.168.9.${peer.ip.at(-1)}/24 dev enp1s0`,
    );
  }
  await ip(two, 'route replace default dev enp1s0');
  await start(one, 'start');
  token = (await shoal(one, 'token', 'create')).stdout.trim();
  assert.match((await shoal(two, 'join', `${one.ip}:6443`, '--token', token)).stderr, /API's port.*try 10.88.0.1:7443/);
  const refused = await shoal(two, 'join', `${one.ip}:7443`, '--token', 'abcdef.0123456789abcdef', '--name', two.name);
  assert.match(refused.stdout, 'unknown or expired token');
  assert.match((await shoal(two, 'start')).stderr, /was refused when it tried to join.*shoal token create/);
});

step('nodes use the address that leads to the cluster, and advertise no bridges', async () => {
  await start(two, 'join', `${one.ip}:7443`, '--token', token, '--node-labels', 'disk=ssd');
  assert.match(two.log(), 'two machines do not survive a failure');
  assert.not.match(two.log(), 'the connection was lost');
  await start(three, 'join', `${one.ip}:7443`, '--token', token, '--node-ip', three.ip);
  for (const peer of [one, two, three]) await knowsServer(one, peer.ip);
  await statusSays(one, /^(?!.*172\.17).*survives 1 more failure.*run as host processes/s);
  assert.is(await one.kubectl('get', 'nodes', '-l', 'disk=ssd', '-o', 'name'), 'node/host-2');
});

step('a cloned directory is refused, and reset keeps volumes and other files', async () => {
  for (const name of ['log', 'tls', 'identity.key', 'disk.key', 'settings.json']) {
    cpSync(join(home(two), name), join(home(spare), name), { recursive: true });
  }
  const { code, stdout } = await shoal(spare, 'start');
  assert.match(stdout, /is a copy of host-2, which is running at 10.88.0.2:7443.*shoal reset/);
  assert.is(code, 1);
  await statusSays(two, /host-2 runs at 10.88.0.2:7443, and a copy of it at 10.88.0.4:7443 was refused/);
  assert.match((await shoal(two, 'reset', '--yes')).stderr, 'stop it first');
  mkdirSync(join(home(spare), 'volumes', 'data'), { recursive: true });
  writeFileSync(join(home(spare), 'notes.txt'), '');
  assert.is((await shoal(spare, 'reset', '--yes')).code, 0);
  const left = ['log', 'tls', 'identity.key', 'volumes/data', 'notes.txt'].filter((name) =>
    existsSync(join(home(spare), name)),
  );
  assert.equal(left, ['volumes/data', 'notes.txt']);
  assert.not.match(await spare.ok(['nft', 'list', 'tables']), 'shoal');
});

step('a running node follows its detected address', async () => {
  await readdress(two, '10.88.0.12');
  await knowsServer(one, '10.88.0.12');
  await eventually('its new certificate', () => one.kubectl('--context', 'host-2', 'get', '--raw', '/version'));
});

step('a kubeconfig outlives the peer that wrote it, but leave does not fail over', async () => {
  await one.stop('SIGKILL');
  await statusSays(one, /This peer \(host-2\)/);
  assert.match((await shoal(one, 'leave', '--yes')).stderr, 'no peer answers');
});

step('the cluster forms again after every address has changed, and reports a given address that is gone', async () => {
  await Promise.all([two.stop('SIGKILL'), three.stop('SIGKILL')]);
  await Promise.all([one, two, three].map((peer, n) => readdress(peer, `10.88.0.2${n + 1}`)));
  await Promise.all([one, two, three].map((peer) => start(peer, 'start', '--peer', '10.88.0.21:7443')));
  await knowsServer(one, '10.88.0.22');
  await statusSays(one, /survives 1 more.*host-3 is not ready: the machine no longer has the address 10.88.0.3;/s);
});

step('machines given up by a recovery stop, or are emptied when they join', async () => {
  await Promise.all([two.stop('SIGKILL'), three.stop('SIGKILL')]);
  await eventually('the recovery', async () => (await shoal(one, 'recover', '--yes')).code === 0);
  const [told] = await Promise.all([
    shoal(two, 'start'),
    start(three, 'join', '10.88.0.21:7443', '--token', token, '--node-ip', 'auto'),
  ]);
  assert.match(told.stdout, 'stopped: the cluster was recovered without this peer', told.stdout + told.stderr);
  assert.ok(existsSync(join(home(two), 'log')));
  await knowsServer(one, '10.88.0.23');
});

test.run();
