// What `shoal add` does to machines, and in which order.

import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { assumedLevel } from '../../../../cluster/release.ts';
import { planRoles } from '../../../../runtime/admin/ssh/roles.ts';
import { parse } from 'yaml';
import { obstacleTo, problemOf } from '../../../../runtime/admin/chores/health.ts';
import { joinCandidates } from '../../../../runtime/admin/ssh/provision.ts';
import { missingPackages } from '../../../../runtime/admin/ssh/software.ts';
import { parseSurvey } from '../../../../runtime/admin/ssh/survey.ts';
import { createAuthority } from '../../../../runtime/api/http/certificates.ts';
import { base64, extras, withMachines } from './mock-machines.ts';

const failure = (promise) =>
  promise.then(
    () => 'no failure',
    ({ message }) => message,
  );
const saved = ({ kubeconfig }) => parse(readFileSync(kubeconfig, 'utf8'));
const steps = (...names) => names.flatMap((name) => [`${name} release`, `${name} service`]);
/** The machines get their releases in any order, and only then join in turn. */
function assertTogether(log, ...names) {
  const inOrder = [...log.slice(0, names.length).toSorted(), ...log.slice(names.length)];
  assert.equal(inOrder, [...names.map((name) => `${name} release`), ...names.map((name) => `${name} service`)]);
}

test('one command a machine makes one cluster, and no token is on a command line or left behind', () =>
  withMachines(async (world) => {
    for (const name of ['a', 'b']) assert.is((await world.add([name])).unreachable, null);
    await world.add(['c', 'd'], { worker: true });
    assert.equal(world.log.slice(0, 4), steps('a', 'b'));
    assertTogether(world.log.slice(4), 'c', 'd');
    assert.equal(
      Object.values(world.machines).map(({ role }) => role),
      ['member', 'member', 'worker', 'worker'],
    );
    assert.is(world.scripts.filter((script) => script.includes('--token-file - 192.0.2.1:7443')).length, 3);
    assert.not.match([...world.scripts, ...world.printed].join('\n'), 'abcdef.');
    assert.is(world.tokens.size, 0);
    assert.equal(
      saved(world).contexts.map(({ name }) => name),
      ['shoal', 'shoal/a', 'shoal/b'],
    );
    assert.is(saved(world).users[0].user['client-certificate-data'], base64('issued by b'));
  }));

test('the kubeconfig gets the virtual IP, although the member lists it only later', () =>
  withMachines(async (world) => {
    let surveys = 0;
    world.listsVirtualIp = () => ++surveys > 4;
    const timing = { healthyTimeoutMs: 20, settleMs: 10_000, pollMs: 1 };
    await world.add(['a'], { peerArguments: ['--virtual-ip=127.0.0.1'], timing });
    assert.ok(saved(world).contexts.some(({ name }) => name === 'shoal/virtual-ip'));
  }));

test("only the first node gets the virtual IP flag, so that joining peers don't warn that the cluster lacks that IP", () =>
  withMachines(async (world) => {
    await world.add(['a', 'b'], { peerArguments: ['--virtual-ip=127.0.0.1'] });
    const installs = world.scripts.filter((script) => script.includes('install --brief'));
    assert.equal(
      installs.map((script) => script.includes('--virtual-ip')),
      [true, false],
    );
  }));

test('a member that was removed while it was down joins again once it has heard of that', () =>
  withMachines(async (world) => {
    await world.add(['a']);
    Object.assign(world.machine('b'), { version: '0.12.0', staleSurveys: Infinity });
    assert.match(await failure(world.add(['b'])), 'b was removed from the cluster, but has not heard');
    world.machine('b').staleSurveys = 2;
    await world.add(['b'], { timing: { healthyTimeoutMs: 20, settleMs: 10_000, pollMs: 1 } });
    assert.equal(world.log, [...steps('a'), 'b service']);
  }));

test("a member's own credential is saved only if there is no other", () =>
  withMachines(async (world) => {
    const after = async (name, issuesNothing) => {
      await Object.assign(world, { issuesNothing }).add([name]);
      return atob(saved(world).users[0].user['client-certificate-data']);
    };
    assert.equal(
      [await after('a', true), await after('a', false), await after('b', true)],
      ['a', 'issued by a', 'issued by a'],
    );
    assert.match(world.printed.at(-1), 'shoal certs renew');
  }));

test('a member gets what its features need without a restart, and what stays wrong is named', () =>
  withMachines(async (world) => {
    await world.add(['a']);
    const has = [...world.machine('a').has.filter((name) => !extras.includes(name)), 'other-arping'];
    Object.assign(world.machine('a'), { has, unavailable: 'restic', time: Math.round(Date.now() / 1000) - 7230 });
    await world.add(['a']);
    assert.equal(world.log.slice(2), ['a packages']);
    const [clock, plan, , warning] = world.printed.slice(-4);
    assert.match(clock, /^a: warning: its clock is (120m|2h) behind/);
    assert.match(
      plan,
      'install qemu-system-common, qemu-utils, e2fsprogs, dmsetup, restic, iputils-arping\n  - remove arping',
    );
    assert.is(warning, "a: warning: backups of volumes won't work there until you install restic");
  }));

test('a run that is cut off at any step is completed by repeating it, and a further run changes nothing', async () => {
  const all = ['a packages', ...steps('a', 'b', 'c')];
  for (const step of all) {
    await withMachines(async (world) => {
      Object.assign(world.machine('a'), { has: ['apt-get'], firewall: 'ufw' });
      world.failAt = step;
      assert.match(await failure(world.add(['a', 'b', 'c'])), `${step[0]}: the connection was lost`);
      assert.equal([world.tokens.size, existsSync(world.kubeconfig)], [0, step[0] !== 'a']);
      world.failAt = null;
      await world.add(['a', 'b', 'c']);
      world.agrees = false;
      await world.add(['a', 'b', 'c']);
      for (const name of ['a', 'b', 'c']) {
        const own = (entries) => entries.filter((each) => each.startsWith(name));
        assert.equal(own(world.log), own(all));
      }
      assert.is(
        world.scripts.filter((script) => script.includes('install --brief') && !script.includes('--token-file')).length,
        step === 'a service' ? 2 : 1,
      );
    });
  }
});

test('new machines get their software side by side, and a failure names those that have not joined', () =>
  withMachines(async (world) => {
    const arrived = new Set();
    const all = Promise.withResolvers();
    // One installation after another would never get past the first.
    world.beforeStep = async (name, step) => {
      if (step !== 'release') return;
      if (arrived.add(name).size === 3) all.resolve();
      await all.promise;
    };
    world.failAt = 'b release';
    assert.is(await failure(world.add(['a', 'b', 'c'])), 'b: the connection was lost\nNot finished: c.');
    assert.equal(world.log.toSorted(), ['a release', 'a service', 'c release']);
  }));

test('nothing changes before every machine is checked and the user has agreed', () =>
  withMachines(async (world) => {
    Object.assign(world.machine('b'), {
      machine: 'aarch64',
      firewall: 'firewalld',
      has: ['apt-get', 'containerd', 'wireguard', 'tar', 'ip', ...extras],
    });
    assert.match(
      await failure(world.add(['a', 'b'])),
      /^b: it needs shoal_0.12.0_arm64.deb; build that with `npm run release -- --arch arm64`/,
    );
    assert.match(await failure(world.add(['a', 'root@a'])), 'are the same machine');
    assert.match(await failure(world.add(['a'], { worker: true })), 'a worker needs a cluster');
    world.publish('shoal-0.12.0-linux-arm64.tar.gz', 'shoal_0.2.0_arm64.deb');
    world.agrees = false;
    assert.is(await failure(world.add(['a', 'b'])), 'declined');
    assert.is(
      world.printed.at(-1),
      [
        'On b:',
        'install nftables, iptables, conntrack, wireguard-tools, libatomic1, containernetworking-plugins',
        `install Shoal 0.12.0 from ${world.dir}/shoal-0.12.0-linux-arm64.tar.gz`,
        "allow Shoal's ports and its pods' traffic in firewalld",
        'join "shoal" as a member',
      ].join('\n  - '),
    );
    assert.equal([world.log, existsSync(world.kubeconfig)], [[], false]);
    world.agrees = true;
    await world.add(['a', 'b']);
    assert.is(world.machine('b').file, 'shoal-0.12.0-linux-arm64.tar.gz');
  }));

test('a file that fails its checksum is not sent', () =>
  withMachines(async (world) => {
    writeFileSync(join(world.dir, 'SHA256SUMS'), `\ufeff${'0'.repeat(64)}  shoal_0.12.0_amd64.deb\r\n`);
    assert.match(await failure(world.add(['a'])), 'does not match its checksum');
    assert.equal(world.log, []);
  }));

test('an upgrade takes followers, then the leader, then workers, and stops at the first that stays unhealthy', () =>
  withMachines(async (world) => {
    await world.add(['a', 'b', 'c']);
    await world.add(['w'], { worker: true });
    world.publish('shoal_0.13.0_amd64.deb');
    world.machine('c').breaksAt = '0.13.0';
    world.log.length = 0;
    assert.match(
      await failure(world.add(['w', 'a', 'b', 'c'])),
      /^c: it did not become healthy: c is unreachable.*\nNot changed: a, w\.$/,
    );
    assert.match(
      await failure(world.add(['a'])),
      'not restarting it while another member is unhealthy: c is unreachable',
    );
    assert.equal(world.log.splice(0), steps('b', 'c'));

    world.publish('shoal_0.13.1_amd64.deb');
    await world.add(['w', 'a', 'b', 'c']);
    assert.equal(world.log, steps('c', 'b', 'a', 'w'));
  }));

test('a cluster that runs below the assumed level is refused before any change, whatever its version', () =>
  withMachines(async (world) => {
    await world.add(['a', 'b']);
    world.publish('shoal_9.0.0_amd64.deb');
    world.log.length = 0;
    // The first release reports no level.
    for (const upgrade of [{ level: assumedLevel - 1, mode: 'hold' }, undefined]) {
      world.upgrade = upgrade;
      const refusal = `nothing was changed: the cluster runs at feature level ${upgrade?.level ?? 1},`;
      assert.match(await failure(world.add(['a', 'b'], { onlyUpgrades: true })), refusal);
      assert.match(await failure(world.add(['c'])), refusal);
    }
    assert.equal(world.log, []);
    world.upgrade = { level: assumedLevel };
    await world.add(['a', 'b'], { onlyUpgrades: true });
    assert.equal(world.log, steps('b', 'a'));
  }));

test('an upgrade that was cut off before the restart is finished, and a newer machine is not downgraded', () =>
  withMachines(async (world) => {
    await world.add(['a']);
    world.machine('a').version = '0.13.0';
    await world.add(['a']);
    assert.equal([world.log.slice(2), world.machine('a').running], [['a service'], '0.13.0']);
  }));

test('a machine with a release from before shoal add needs a newer one', () =>
  withMachines(async (world) => {
    Object.assign(world.machine('a'), { role: 'member', version: '0.2.0', running: '0.2.0' });
    assert.match(await failure(world.add(['a'], { releases: [] })), 'npm run release');
    await world.add(['a']);
    assert.equal([world.log, saved(world)['current-context']], [steps('a'), 'shoal']);
  }));

test('a cluster is never created or mixed up by mistake', () =>
  withMachines(async (world) => {
    await world.add(['a']);
    Object.assign(world.machine('x'), {
      role: 'member',
      version: '0.12.0',
      ca: base64((await createAuthority('other')).cert),
    });
    assert.match(await failure(world.add(['a', 'x'])), 'members of different clusters');
    assert.match(await failure(world.add(['x'])), 'a member of another cluster than "shoal"');
    world.api.close();
    assert.match(await failure(world.add(['b'])), /the cluster "shoal" in .* does not answer/);
    assert.equal(world.log, steps('a'));
    assert.match((await world.add(['a', 'b'])).unreachable, 'https://127.0.0.1:');
    assert.equal(world.log, steps('a', 'b'));
  }));

test('a member is healthy if it is alive, ready, caught up and runs the new version', () => {
  const members = ['a', 'ab'].map((name) => ({ name, liveness: 'alive', version: '1' }));
  const status = {
    quorum: true,
    members,
    problems: [
      { reason: 'NotReady', subject: 'node/ab', message: 'ab is not ready.' },
      { reason: 'Pressure', subject: 'node/a', message: 'a reports' },
    ],
  };
  assert.equal(
    [problemOf(status, 'a', '1'), problemOf(status, 'a', '2'), problemOf({ ...status, quorum: false }, 'a')],
    [null, 'a still reports version 1', 'the cluster has no quorum'],
  );
  assert.equal([obstacleTo(status, 'a'), obstacleTo(status, 'ab')], ['ab is not ready', null]);
});

test('a newcomer tries live members at their own addresses, and at those that this computer uses', () => {
  const members = [
    ['a', 'dead'],
    ['b', 'alive'],
    ['c', 'alive'],
  ].map(([name, liveness], index) => ({ name, liveness, addresses: [`10.0.0.${index + 1}:7000`] }));
  assert.equal(
    joinCandidates(
      { name: 'c', members },
      new Map([
        ['c', 'c.example.com'],
        ['b', '127.0.0.1'],
      ]),
    ),
    ['10.0.0.3:7000', 'c.example.com:7000', '10.0.0.2:7000'],
  );
});

test('a machine keeps the engine that it has, and gets Docker if it has none', () => {
  const base = ['nft', 'ip', 'iptables', 'conntrack', 'wg', 'tar', 'libatomic', ...extras],
    names = (has, runtime) => missingPackages(new Set([...base, ...has]), runtime)?.names;
  assert.equal(names(['apt-get'], 'auto'), ['docker.io', 'wireguard-go']);
  assert.equal(names(['dnf', 'dockerd'], 'containerd'), ['containerd', 'containernetworking-plugins']);
  assert.equal([names(['containerd', 'cni'], 'auto'), names([], 'process')], [undefined, undefined]);
  assert.throws(() => names([], 'auto'), /neither apt-get nor dnf; install docker.io/);
  assert.throws(() => names(['apt-get', 'docker-snap', 'containerd'], 'auto'), /Docker is a snap/);
  assert.throws(() => names(['dnf', 'enterprise-linux'], 'auto'), /has no Docker; install it from Docker's repository/);
  assert.is(names(['dnf', 'enterprise-linux', 'dockerd'], 'auto'), undefined);
});

test('a machine gets the library that Node needs', () => {
  const has = ['nft', 'ip', 'iptables', 'conntrack', 'wg', 'wireguard', 'tar'];
  const names = (manager) => missingPackages(new Set([...has, manager]), 'none').names;
  assert.equal([names('apt-get'), names('dnf')], [['libatomic1'], ['libatomic']]);
});

test("a machine that can't run a release is refused with the reason", () => {
  const good = 'kernel=Linux\nmachine=aarch64\nlibc=glibc 2.28\nsystemd=yes';
  assert.is(parseSurvey(good).arch, 'arm64');
  for (const [from, to, reason] of [
    ['Linux', 'Darwin', /needs Linux/],
    ['aarch64', 'armv7l', /armv7l/],
    ['systemd=yes', 'systemd=yes\nbits=32', /32-bit system/],
    ['2.28', '2.9', /glibc 2.9/],
    ['glibc 2.28', '', /another C library/],
    ['systemd=yes', '', /does not run systemd/],
  ])
    assert.throws(() => parseSurvey(good.replace(from, to)), reason);
});

test('a witness gets no engine and no QEMU, also when it is upgraded, until it is made a server', () =>
  withMachines(async (world) => {
    const pi = world.machine('pi');
    pi.has = pi.has.filter((name) => name !== 'dockerd' && !extras.includes(name));
    await world.add(['a', 'b', 'pi'], { witness: 'pi', runtime: 'docker', peerArguments: ['--runtime=docker'] });
    assertTogether(world.log, 'a', 'b', 'pi');
    assert.is(pi.witness, true);
    assert.not.match(
      world.scripts.findLast((script) => script.includes('install --brief')),
      '--runtime',
    );
    assert.match(world.printed.join('\n'), /as a witness[^]*whoever controls it[^]*one disk only/);

    world.publish('shoal_0.13.0_amd64.deb');
    await world.add(['pi']);
    await world.add(['pi'], { server: 'pi' });
    assert.equal(world.log.slice(6), [...steps('pi'), 'pi packages', 'pi service']);
    assert.match(
      world.scripts.findLast((script) => script.includes('install --brief')),
      '--runtime=docker',
    );
  }));

test('a witness that would not vote is refused before anything is installed', () =>
  withMachines(async (world) => {
    assert.match(await failure(world.add(['a', 'pi'], { witness: 'pi' })), 'add a second server first');
    assert.match(await failure(world.add(['a', 'b', 'c', 'pi'], { witness: 'pi' })), '3 servers have no tie to break');
    assert.equal(world.log, []);
    await world.add(['a', 'b', 'pi'], { witness: 'pi' });
    assert.match(await failure(world.add(['other'], { witness: 'other' })), 'only one witness votes');
  }));

test('the machine that replaces a witness does not become a server unasked', () =>
  withMachines(async (world) => {
    await world.add(['a', 'b', 'pi'], { witness: 'pi' });
    const logged = world.log.length;
    assert.match(await failure(world.add(['new'], { replace: ['pi'] })), 'with --witness new or --server new');
    assert.match(await failure(world.add(['new', 'a'], { replace: ['pi'], server: 'a' })), 'with --witness new');
    assert.is(world.log.length, logged);
  }));

test('a former witness that joins again does not become a server unasked', () => {
  const pi = { destination: 'you@pi', node: 'pi', survey: { settings: { membership: 'left', runtime: 'none' } } };
  const status = { members: [{ name: 'a' }, { name: 'b' }] };
  assert.throws(() => planRoles([pi], status, {}), /with --witness you@pi or --server you@pi/);
  assert.equal(planRoles([pi], status, { witness: 'you@pi' }).witnesses, ['pi']);
  assert.equal(planRoles([pi], status, { server: 'you@pi' }).servers, ['a', 'b', 'pi']);
});

test.run();
