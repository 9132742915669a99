// What `shoal add` concludes from addresses and flags, and what needs more consent than --yes.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { refuseMisnamed } from '../../../../runtime/admin/chores/health.ts';
import { changeNetwork, networkSettingsIn } from '../../../../runtime/admin/chores/network.ts';
import { waitFor } from '../../../../runtime/admin/chores/site.ts';
import { runSteps } from '../../../../runtime/admin/chores/steps.ts';
import { publicAddresses, reunionArguments } from '../../../../runtime/admin/ssh/addresses.ts';
import { planMachine, rankOf } from '../../../../runtime/admin/ssh/plan.ts';
import { replaceNodes } from '../../../../runtime/admin/ssh/replace.ts';
import { parseSurvey } from '../../../../runtime/admin/ssh/survey.ts';
import { systemClock } from '../../../../runtime/client/waiting.ts';
import { base64, withMachines } from './mock-machines.ts';

const failure = (promise) =>
  promise.then(
    () => 'no failure',
    ({ message }) => message,
  );
const script = { print() {}, confirm: async () => {} };
const siteOf = (request) => ({ api: { request }, clock: systemClock, timing: { settleMs: 0, pollMs: 0 }, print() {} });

function machine(address, settings) {
  const stored = {
    membership: 'member',
    listen: '0.0.0.0:7443',
    hostIP: address,
    hostIPSource: 'detected',
    ...settings,
  };
  return parseSurvey(
    [
      'kernel=Linux\nmachine=x86_64\nlibc=glibc 2.36\nsystemd=yes\nhas=apt-get\nshoal=/bin/shoal\nversion=0.12.0',
      `addresses=docker0,172.17.0.1/16 ${address && `eth0,${address}/24`}\nroute=default via 10.0.0.254 dev eth0`,
      settings ? `serving=yes\nsettings.json=${base64(JSON.stringify(stored))}` : '',
    ].join('\n'),
  );
}

test('a step with a flag runs after that flag or a yes to its own question, and never after --yes alone', async () => {
  async function outcome(consent, ask) {
    const ran = [];
    const step = (name, own) => ({ lines: [name], consent: own, run: async () => ran.push(name) });
    const steps = [step('join'), step('move', { flag: '--move', action: 'move it', ...consent })];
    await runSteps(steps, { ...script, ask }).catch(({ message }) => ran.push(message));
    return ran.join();
  }
  assert.is(await outcome({}), 'join');
  assert.is(await outcome({}, async () => false), 'join');
  assert.is(await outcome({ isGiven: false }, async () => true), 'join');
  assert.is(await outcome({}, async (question) => question === 'Move it?'), 'join,move');
  assert.is(await outcome({ isGiven: true }), 'join,move');
  assert.is(
    await outcome({ need: 'it would be lost' }),
    'nothing was changed: it would be lost. Pass --move to move it.',
  );
});

test("a flag for the cluster's network is applied or refused, and an address that nobody holds is taken back", async () => {
  const data = { clusterCIDR: '10.244.0.0/16' };
  const site = siteOf(async (method, path, body) => {
    if (method === 'PATCH' && !path.includes('dryRun')) Object.assign(data, body.data);
    const outcome = { '10.0.0.13': { holder: null }, '10.0.0.14': { holder: null, phase: 'refused' } }[data.virtualIP];
    const floatingIPs = [{ ip: data.virtualIP, holder: 'a', ...outcome }];
    return { data: { ...data }, quorum: true, floatingIPs, problems: [] };
  });
  const add = async (flag, mayReplace) =>
    runSteps(await changeNetwork(site, networkSettingsIn([flag]), mayReplace), script);
  for (const flag of ['--cluster-cidr=10.244.0.0/16', '--virtual-ip=10.0.0.9', '--virtual-ip=10.0.0.9'])
    await add(flag);
  assert.match(await failure(add('--pod-mtu=1300')), '--pod-mtu sets up a new cluster');
  for (const flag of ['--virtual-ip=10.0.0.8', '--virtual-ip='])
    assert.match(await failure(add(flag)), 'Pass --change-address');
  assert.match(await failure(add('--virtual-ip=10.0.0.13', true)), 'no node holds 10.0.0.13');
  Object.assign(site, { timing: { settleMs: 10_000 }, clock: { ...systemClock, sleep: assert.unreachable } });
  assert.match(await failure(add('--virtual-ip=10.0.0.14', true)), 'no node holds 10.0.0.14');
  assert.is(data.virtualIP, '10.0.0.9');
  const printed = [];
  site.print = (line) => printed.push(line);
  await add('--virtual-ip=10.0.0.8', true);
  assert.match(printed.at(-1), 'answers at 10.0.0.8.\nwarning: visitors get no answer at 10.0.0.9;');
  assert.equal(data, { clusterCIDR: '10.244.0.0/16', virtualIP: '10.0.0.8' });
});

test('a namesake is removed only if it is dead, holds no only copy, and the user says so', async () => {
  async function add(liveness, items, named, survey = machine('10.0.0.3')) {
    const site = siteOf(async (method) => {
      if (method === 'POST') throw new Error('removing');
      return { quorum: true, members: [{ name: 'c', liveness }], items };
    });
    await runSteps(await replaceNodes(site, new Map([['c', survey]]), named), script);
  }
  assert.match(await failure(add('alive', [], ['c'])), 'node c is alive');
  assert.match(await failure(add('dead', [], [])), 'Pass --replace c');
  assert.match(await failure(add('dead', [{ kind: 'local-data', message: 'shop/db' }], ['c'])), /shop\/db.*--force/);
  assert.is(await failure(add('dead', [], ['c'])), 'removing');
  await add('alive', [], ['c'], machine('10.0.0.3', { name: 'c' }));
});

test('a machine or an address in place of a name is refused, and a node that has left is not', () => {
  const status = { members: [{ name: 'c' }, { name: 'pi-1' }], workers: [{ name: 'w.lan' }] };
  for (const name of ['you@c', 'C', 'c.lan', 'w', '10.0.0.3', 'c,pi-1'])
    assert.throws(() => refuseMisnamed(status, ['c', name]), /is not a node's name; the cluster has c, pi-1, w.lan$/);
  refuseMisnamed(status, ['c', 'w.lan', 'pi-2', 'w.other']);
});

test('peers are told of new addresses only if they have lost each other', () => {
  const joined = [
    machine('10.1.0.1', { name: 'a' }),
    machine('10.1.0.2', { name: 'b', hostIP: '10.0.0.2', hostIPSource: 'given' }),
  ];
  const members = ['a', 'b'].map((name, index) => ({
    name,
    liveness: 'alive',
    addresses: [`10.0.0.${index + 1}:7443`],
  }));
  const told = (surveys, quorum) =>
    surveys.map((each) => reunionArguments(each, surveys, { quorum, members }).join(' '));
  assert.equal(told(joined, false), ['--peer=10.1.0.2:7443', '--node-ip=auto --peer=10.1.0.1:7443']);
  assert.equal(told(joined, true), ['', '--node-ip=auto --peer=10.1.0.1:7443']);
  assert.equal(told([machine('10.0.0.1', { name: 'a' }), machine('10.0.0.2', { name: 'b' })], false), ['', '']);
});

test("only a public address that is unique to its machine is recorded, and never over the owner's", async () => {
  const reached = [
    ['cloud', '203.0.113.1'],
    ['lan', '10.0.0.2'],
    ['tunnel', '127.0.0.1'],
    ['home-1', '203.0.113.4'],
    ['home-2', '203.0.113.4'],
    ['set', '203.0.113.6'],
    ['beside-set', '203.0.113.7'],
    ['direct', '203.0.113.8', '203.0.113.8'],
  ].map(([node, hostname, own = '10.0.0.2']) => ({ node, hostname, survey: machine(own) }));
  const nodes = [{ metadata: { name: 'set', annotations: { 'shoal.dev/public-address': '203.0.113.7' } } }];
  assert.equal([...(await publicAddresses(reached, nodes))], [['cloud', '203.0.113.1']]);
});

test('a machine without IPv4 is refused, and a restore is repeated only if it did not finish', () => {
  const wanted = { releases: [], peerArguments: [], backup: 'newest' };
  assert.throws(() => planMachine(machine(''), wanted, true, null), /no IPv4 address/);
  const restores = (settings) => planMachine(machine('10.0.0.1', settings), wanted, true, null).backup;
  assert.equal([undefined, { isRestoring: true }, {}].map(restores), ['newest', 'newest', undefined]);
});

test('a restore goes neither over nor beside a running cluster, and keeps its secrets off command lines', () =>
  withMachines(async (world) => {
    const repository = {
      location: 'rest:https://me:hush@backups.example/',
      password: 'hush',
      environment: { B2_KEY: 'hush' },
    };
    const backup = { repository, key: Buffer.from('key'), choice: [] };
    await world.add(['a']);
    assert.match(await failure(world.add(['a', 'b'], { backup })), '--restore needs empty machines');
    assert.match(await failure(world.add(['b'], { backup })), 'may still be running');
    await world.add(['b'], { backup, cluster: 'copy' });
    assert.is(world.scripts.filter((each) => each.includes('shoal restore ')).length, 1);
    assert.not.match([...world.scripts, ...world.printed].join('\n'), 'hush');
  }));

test('without a quorum, stopped peers are started before running ones are restarted', () => {
  const running = machine('10.0.0.1', { name: 'a' });
  const status = { quorum: false, members: [{ name: 'a', liveness: 'alive' }], problems: [] };
  const rank = (survey) => rankOf(survey, { peer: 'restart' }, status);
  assert.ok(rank({ ...running, isServing: false }) < rank(running));
});

test('waitFor restarts its timeout when `percent` rises, but not when a percentage in the message does', async () => {
  let nowMs = 0;
  const clock = { nowMs: () => nowMs, sleep: async (ms) => void (nowMs += ms) };
  const site = { clock, timing: { pollMs: 1 }, print() {} };
  assert.is(await waitFor(site, async () => `a disk is filling (${nowMs}%)`, 3), 'a disk is filling (3%)');
  assert.is(await waitFor(site, async () => ({ text: 'copying', percent: Math.min(nowMs, 50) }), 3), 'copying (50%)');
  assert.is(nowMs, 53);
});

test.run();
