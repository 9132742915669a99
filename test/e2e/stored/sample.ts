// Unpacks a sample of test/data/releases/ on a test host of its own, and runs today's peers on its directories.

import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, globSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { until } from '../../until.ts';
import { clientOn } from '../host-client.ts';
import { patienceMs, shoalCommand } from '../host-cluster.ts';
import { startHosts } from '../hosts.ts';
import { removePodsOn } from './remove-pods.ts';

export const samplesDir = fileURLToPath(new URL('../../data/releases/', import.meta.url));

/** Runs `body` with the unpacked sample. After a failure, it prints the peers' logs. */
export function withSample(name, { docker = false }, body) {
  return withPeers({ docker }, (peers) => {
    execFileSync('tar', ['-xzf', join(samplesDir, `${name}.tar.gz`), '-C', peers.dir]);
    for (const path of globSync(join(peers.dir, '*/settings.json'))) {
      writeFileSync(path, readFileSync(path, 'utf8').replaceAll('"/sample/', `"${peers.dir}/`));
    }
    return body(peers);
  });
}

/** Runs `body` with a test host and an empty directory for peers, which share that host as in `shoal dev`. */
export async function withPeers({ docker = false, shoal = shoalCommand }, body) {
  const hosts = await startHosts({ lans: [0], docker, named: true });
  const peers = peersOn(hosts.all[0], shoal);
  try {
    // The samples' ports are in the range that outgoing connections take theirs from.
    await peers.host.ok(['tee', '/proc/sys/net/ipv4/ip_local_reserved_ports'], '33443-33446');
    return await body(peers);
  } catch (error) {
    // The tests report only once all have ended.
    console.log(error);
    peers.printLogs();
    throw error;
  } finally {
    await peers.remove().finally(hosts.close);
  }
}

function peersOn(host, firstCommand) {
  let shoal = firstCommand;
  const dir = join(host.dir, 'sample');
  const children = new Map();
  mkdirSync(dir);
  const logFile = (name) => join(host.dir, `${name}.log`);
  const log = (name) => (existsSync(logFile(name)) ? readFileSync(logFile(name), 'utf8') : '');
  const kubeconfigFlag = (name) => ['--kubeconfig', join(dir, name, 'kubeconfig')];
  const hasExited = (child) => child.exitCode !== null || child.signalCode !== null;

  async function stop(name, signal = 'SIGTERM') {
    const child = children.get(name);
    if (!hasExited(child) && child.kill(signal)) await once(child, 'exit');
  }

  return {
    host,
    dir,
    stop,
    /** From now on, peers and commands are of another release. */
    useCommand(command) {
      shoal = command;
    },
    async start(name, args = ['start']) {
      const offset = log(name).length;
      const child = host.spawn([...shoal, ...args, '--dir', join(dir, name)], logFile(name));
      children.set(name, child);
      const isUp = () => hasExited(child) || /API on|is a worker/.test(log(name).slice(offset));
      await until(`${name} to start`, isUp, patienceMs);
      if (hasExited(child)) throw new Error(`${name} exited:\n${log(name).slice(offset)}`);
    },
    api: (name) => clientOn(host, join(dir, name, 'kubeconfig')),
    kubectl: (name, ...args) =>
      host.ok(['kubectl', ...kubeconfigFlag(name), '--cache-dir', join(host.dir, 'kubectl'), ...args]),
    shoal: (name, ...args) => host.ok([...shoal, ...args, ...kubeconfigFlag(name)]),
    printLogs() {
      for (const name of children.keys()) console.log(`\n── ${name} ──\n${log(name).slice(-3_000)}`);
    },
    async remove() {
      const names = [...children.keys()];
      await Promise.all(names.map((name) => stop(name, 'SIGKILL')));
      await removePodsOn(
        host,
        names.map((name) => join(dir, name)),
      );
    },
  };
}

/** Registers a test for each item, and runs `width` of them at a time, because they mostly wait. */
export function inParallel(register, items, width, title, body) {
  const results = [];
  const result = (index) => {
    const turn = index < width ? Promise.resolve() : result(index - width).catch(() => undefined);
    return (results[index] ??= turn.then(() => body(items[index], index)));
  };
  for (const [index, item] of items.entries()) {
    register(title(item), async () => {
      // After a failure, too, the others must end before the process does, so that they can clean up.
      await Promise.allSettled(items.map((_, each) => result(each)));
      await result(index);
    });
  }
}
