// Machines for the tests of `shoal add`: they recognise its scripts, and keep the state that those would leave.

import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createServer } from 'node:tls';
import { thisRelease } from '../../../../cluster/release.ts';
import { addMachines } from '../../../../runtime/admin/ssh/add.ts';
import { findReleases } from '../../../../runtime/admin/ssh/releases.ts';
import { createAuthority, issueServing } from '../../../../runtime/api/http/certificates.ts';

export const base64 = (text) => Buffer.from(text).toString('base64');
export const extras = ['qemu-storage-daemon', 'qemu-img', 'mkfs.ext4', 'dmsetup', 'restic', 'arping'];
const tools = [
  'apt-get',
  'nft',
  'ip',
  'iptables',
  'conntrack',
  'wg',
  'wireguard',
  'tar',
  'libatomic',
  'dockerd',
  ...extras,
];

export async function withMachines(use) {
  const dir = mkdtempSync(join(tmpdir(), 'shoal-add-test-')),
    authority = await createAuthority('test');
  const api = createServer(await issueServing(authority, 'api', ['kubernetes'], ['127.0.0.1']), (socket) =>
    socket.end(),
  );
  await once(api.listen(0, '127.0.0.1'), 'listening');
  const world = {
    dir,
    api,
    kubeconfig: join(dir, 'config'),
    machines: {},
    log: [],
    scripts: [],
    printed: [],
    tokens: new Set(),
    upgrade: { level: thisRelease.maxLevel },
    failAt: null,
    agrees: true,
    machine: (name) => (world.machines[name] ??= { name, machine: 'x86_64', has: tools, ca: base64(authority.cert) }),
    publish: (...names) => names.forEach((name) => writeFileSync(join(dir, name), name)),
    add: (names, options = {}) =>
      addMachines(names, {
        cluster: 'shoal',
        kubeconfig: world.kubeconfig,
        worker: false,
        openFirewall: true,
        peerArguments: [],
        releases: findReleases(dir),
        timing: { healthyTimeoutMs: 20, settleMs: 2, pollMs: 1 },
        print: (line) => world.printed.push(line),
        confirm: () => (world.agrees ? Promise.resolve() : Promise.reject(new Error('declined'))),
        runLocally: async (args) => command(world, args.join(' ')),
        connect: async (destination) => ({
          destination,
          hostname: '127.0.0.1',
          run: (script, given) => run(world, world.machine(destination.split('@').at(-1)), script, given),
        }),
        ...options,
      }),
  };
  world.publish('shoal_0.12.0_amd64.deb');
  try {
    await use(world);
  } finally {
    api.close();
    rmSync(dir, { recursive: true });
  }
}

async function run(world, machine, script, { input = [] } = {}) {
  world.scripts.push(script);
  const given = (await Array.fromAsync(input)).join('');
  if (script.includes('say kernel'))
    return survey(world, machine.staleSurveys-- > 0 ? { ...machine, role: 'member' } : machine);
  if (/shoal_add|\/dev\/udp/.test(script)) return '';
  if (script.includes('/dev/tcp')) return /in (\S+?)[ ;]/.exec(script)[1];
  if (script.includes('certs renew')) {
    if (world.issuesNothing) throw new Error('this peer has no quorum');
    return JSON.stringify({ users: [{ user: { 'client-certificate-data': base64(`issued by ${machine.name}`) } }] });
  }
  if (!script.includes('flock')) return command(world, script);
  const step = script.includes('install --brief') ? 'service' : script.includes('cat >') ? 'release' : 'packages';
  await world.beforeStep?.(machine.name, step);
  if (world.failAt === `${machine.name} ${step}`) throw new Error('the connection was lost');
  world.log.push(`${machine.name} ${step}`);
  if (step === 'packages')
    machine.has = [...machine.has, ...tools, 'cni'].filter(
      (name) => name !== machine.unavailable && (name !== 'dockerd' || script.includes('docker')),
    );
  if (step === 'release') Object.assign(machine, { file: given, version: /\d+\.\d+\.\d+/.exec(given)[0] });
  if (step !== 'service') return '';
  if (script.includes('--token-file') && !world.tokens.has(given)) throw new Error('the token is not valid');
  machine.role ??= given.endsWith('.worker') ? 'worker' : 'member';
  if (given.endsWith('.witness')) machine.witness = true;
  machine.isOpen ||= script.includes(' --open-firewall');
  Object.assign(machine, { running: machine.version, isDown: machine.breaksAt === machine.version });
  return '';
}

const withRole = (world, role) => Object.values(world.machines).filter((machine) => machine.role === role);

function command(world, words) {
  if (words.includes('token create')) {
    const token = `abcdef.${String(world.scripts.length).padStart(16, 's')}${words.includes('--worker') ? '.worker' : ''}${words.includes('--witness') ? '.witness' : ''}`;
    world.tokens.add(token);
    return token;
  }
  if (words.includes('token delete abcdef ')) return String(world.tokens.clear());
  return JSON.stringify({
    name: 'a',
    quorum: true,
    survives: 0,
    problems: [],
    upgrade: world.upgrade,
    members: withRole(world, 'member').map(({ name, running, isDown, witness }, index) => ({
      name,
      witness,
      version: running,
      leader: index === 0,
      liveness: isDown ? 'dead' : 'alive',
      addresses: [`192.0.2.${index + 1}:7443`],
    })),
    workers: withRole(world, 'worker').map(({ name, running, isDown }) => ({
      name,
      version: running,
      liveness: 'alive',
      ready: !isDown,
    })),
  });
}

function survey(world, { name, machine, has, version, role, ca, firewall, isOpen, time, witness, facts = [] }) {
  const server = `https://127.0.0.1:${world.api.address()?.port ?? 1}`;
  const kubeconfig = {
    'current-context': name,
    users: [{ user: { 'client-certificate-data': base64(name), 'client-key-data': base64('key') } }],
    clusters: [...withRole(world, 'member'), ...(world.listsVirtualIp?.() ? [{ name: 'virtual-ip' }] : [])].map(
      (each) => ({ name: each.name, cluster: { server, 'certificate-authority-data': ca } }),
    ),
  };
  const settings = {
    name,
    role,
    membership: 'member',
    hostIP: '127.0.0.1',
    runtime: has.includes('dockerd') ? 'docker' : 'containerd',
    ...(witness && { runtime: 'none' }),
    join: null,
  };
  return [
    'kernel=Linux',
    `machine=${machine}`,
    'libc=glibc 2.36',
    'systemd=yes',
    `identity=${name}`,
    'dir=/var/lib/shoal',
    ...has.map((each) => `has=${each}`),
    ...facts,
    ...(firewall ? [`firewall=${firewall}`] : []),
    ...(time ? [`time=${time}`] : []),
    ...(isOpen ? ['opened=yes'] : []),
    ...(version ? ['shoal=/usr/lib/shoal/bin/shoal', `version=v${version}`] : []),
    ...(role ? ['serving=yes', `settings.json=${base64(JSON.stringify(settings))}`] : []),
    ...(role === 'member' ? [`kubeconfig=${base64(JSON.stringify(kubeconfig))}`] : []),
  ].join('\n');
}
