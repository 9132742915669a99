// Test machines that can lose power, reboot, move to another network and get a new disk. A power cut ends every process
// at once, but keeps what they had written to the machine's disk, synced or not, unless the disk comes from disks.ts.

import { execFileSync } from 'node:child_process';
import { existsSync, rmSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { addressCommands, plugCommands } from '../../../runtime/rig/network.ts';
import { configure } from '../../e2e/hosts.ts';
import { until } from '../../until.ts';
import type { Machine } from './machines.ts';

export function withPower(first: Machine) {
  const { name, dir, docker, cut, heal } = first;
  const port = basename(dir);
  const [netns, hub] = [port, 'router'].map((each) => `${basename(dirname(dir))}-${each}`);
  const [lan, number] = first.ip.split('.').slice(2).map(Number);
  const rebootFile = join(dir, 'data/var/log/reboot');
  let running = first;
  let rebooting = Promise.resolve();

  const machine = {
    name,
    dir,
    docker,
    cut() {
      cut();
      machine.faultsMs.push(performance.now());
    },
    heal,
    /** The times at which the machine was cut off or lost power. */
    faultsMs: [],
    log: first.log,
    /** From its next boot on. The router must have .254 in that network. */
    ip: first.ip,
    run: (script) => running.ok(running.shell(script)),
    isOn: () => running !== null,
    rebooted: () => rebooting,
    async powerOff() {
      if (running === null) return;
      const { init, isRunning } = running;
      running = null;
      configure(hub, `link delete ${port}`);
      machine.faultsMs.push(performance.now());
      if (isRunning()) process.kill(init, 'SIGKILL');
      await until(`${name} is off`, () => !isRunning());
      // Its rules, routes and connections go with the namespace.
      for (const verb of ['delete', 'add']) execFileSync('ip', ['netns', verb, netns]);
    },
    async powerOn() {
      if (running !== null) return;
      configure(hub, ...plugCommands({ port, lan, namespace: netns, number }));
      configure(netns, ...addressCommands(machine.ip));
      running = await first.bootAgain();
      await machine.run('! systemctl is-enabled shoal || systemctl restart shoal');
    },
    async wipe() {
      await machine.powerOff();
      for (const part of ['upper', 'work', 'data']) await rm(join(dir, part), { recursive: true, force: true });
    },
    async close() {
      clearInterval(watch);
      await rebooting;
      await machine.powerOff();
    },
  };

  const watch = setInterval(() => {
    if (!existsSync(rebootFile)) return;
    rmSync(rebootFile);
    rebooting = machine.run('systemctl halt').then(machine.powerOff).then(machine.powerOn).catch(console.error);
  }, 500);
  return machine;
}
