// Types the commands of docs/tutorial.md, in order, into a shell on a test host. The images that the examples name are
// made from this machine's busybox and Redis.

import { execFileSync, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, mkdirSync, readFileSync, symlinkSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { makeBusybox } from '../docker.ts';
import { until } from './cluster.ts';
import { patienceMs } from './host-cluster.ts';
import { needingHosts, startHosts } from './hosts.ts';
import { needingQemu } from './replicated-claim.ts';
import { librariesOf } from './system-libraries.ts';

/** Debian's redis-server is a link to this program, whose package starts no service. */
const redis = spawnSync('which', ['redis-check-rdb'], { encoding: 'utf8' }).stdout?.trim();

function needingRedis(register) {
  if (redis || process.env['SHOAL_DOCKER'] === 'required') return register;
  console.log('SKIP the tutorial needs the package redis-tools');
  return (name) => test.skip(name);
}

/** Without those that install packages, which a closed network can't do. */
const commands = [...readFileSync('docs/tutorial.md', 'utf8').matchAll(/^ {4}(\S.*)$/gm)]
  .map(([, line]) => line.replace(/^npm ci && /, ''))
  .filter((line) => !line.startsWith('sudo apt-get install '));

needingRedis(needingQemu(test, needingHosts(test)))("the tutorial's commands work as written", async () => {
  const hosts = await startHosts({ lans: [0] });
  const shell = openShell(hosts.all[0]);
  try {
    await makeImages(hosts.all[0]);
    for (const command of commands) await follow(command, shell);
    assert.is(commands.filter((command) => /# Visit \d/.test(command)).length, 3, 'answers that were compared');
  } finally {
    await shell.close();
    await hosts.close();
  }
});

/** Does what a reader would: gives a peer its own terminal, watches until the pods have moved, and reloads a page. */
async function follow(command, shell) {
  const visit = /# (Visit \d+)/.exec(command)?.[1];
  if (command === 'npm start') {
    await shell.leaveRunning(command).prints(/Hello from hello-[^]*Ctrl-C/);
  } else if (/^(npm run shoal --|shoal) start /.test(command)) {
    shell.leaveRunning(command);
    await shell.repeat('shoal status -o json', (json) => JSON.parse(json).problems.every(isHarmless));
  } else if (command.includes('--watch')) {
    const watch = shell.leaveRunning(command);
    await watch.prints(/(Pending|ContainerCreating)[^]*1\/1 +Running/);
    await watch.interrupt();
  } else if (visit !== undefined) {
    const page = await shell.repeat(command, (text) => text.startsWith('Visit'));
    assert.match(page, `${visit}, served by web-`, `${command}\nanswered ${page}`);
  } else {
    await shell.run(command);
  }
}

const isHarmless = ({ reason }) => !/^(Unreachable|Behind|NotReady|Volume)/.test(reason);

/** Runs commands in a scratch checkout. Each sees the variables that those before it have set. */
function openShell(host) {
  const checkout = join(host.dir, 'checkout');
  mkdirSync(checkout);
  copyFileSync('package.json', join(checkout, 'package.json'));
  for (const name of ['examples', 'node_modules', 'runtime', 'tools']) symlinkSync(resolve(name), join(checkout, name));
  const variables = join(host.dir, 'variables');
  const prefix = `npm_config_prefix=${host.dir}/npm PATH=${host.dir}/npm/bin:$PATH`;
  const environment = `HOME=${host.dir} ${prefix} npm_config_offline=true npm_config_update_notifier=false`;
  const start = `cd ${checkout}; export ${environment}; touch ${variables}; . ${variables}; set -ae`;
  const typed = (command) => ['bash', '-c', `${start}\n${command}\nexport -p >${variables}`];
  const terminals = [];

  function leaveRunning(command) {
    const log = join(host.dir, `terminal-${terminals.length}.log`);
    const child = host.spawn(['bash', '-c', `${start}\n${command}`], log);
    const exited = once(child, 'exit');
    const isRunning = () => child.exitCode === null && child.signalCode === null;
    const text = () => readFileSync(log, 'utf8');
    const terminal = {
      async prints(pattern) {
        await until(command, () => !isRunning() || pattern.test(text()), patienceMs).catch(() => {});
        assert.match(text(), pattern, `${command}\nprinted ${text()}`);
      },
      async interrupt() {
        if (isRunning()) process.kill(-child.pid, 'SIGINT');
        await exited;
      },
    };
    terminals.push(terminal);
    return terminal;
  }

  async function repeat(command, isDone) {
    let last;
    const succeeds = async () => (last = await host.run(typed(command))).code === 0 && isDone(last.stdout);
    await until(command, succeeds, patienceMs).catch(() => {
      throw new Error(`${command}\nstill prints ${last.stdout}${last.stderr}`);
    });
    return last.stdout;
  }

  return {
    run: (command) => host.ok(typed(command)),
    repeat,
    leaveRunning,
    async close() {
      for (const terminal of terminals.toReversed()) await terminal.interrupt();
      // Peers that were started by hand leave their pods and volumes running.
      await host.run(typed('for dir in .shoal/peer-*; do runtime/cli/shoal reset --yes --dir $dir; done'));
    },
  };
}

async function makeImages(host) {
  const [redisImage, busyboxImage] = readFileSync('examples/visits.yaml', 'utf8').match(/(?<=image: )\S+/g);
  await makeBusybox(host.docker, busyboxImage);
  const root = join(host.dir, 'redis');
  mkdirSync(join(root, 'bin'), { recursive: true });
  copyFileSync(redis, join(root, 'bin', 'redis-server'));
  execFileSync('cp', ['-L', '--parents', ...librariesOf([redis]), root]);
  await host.ok(['sh', '-c', `tar -C ${root} -c . | docker import - ${redisImage}`]);
}

test.run();
