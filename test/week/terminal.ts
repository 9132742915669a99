// Runs `shoal` commands, as they are typed, on simulated computers and on the cluster's clock.

import { EventEmitter } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { stripVTControlCharacters } from 'node:util';
import { Command } from 'commander';
import { createRandom, hexOf } from '../../cluster/random.ts';
import { addBackupCommands } from '../../runtime/cli/backup-flags.ts';
import { addCompose } from '../../runtime/cli/compose.ts';
import { addDeploy } from '../../runtime/cli/deploy.ts';
import { addRecover } from '../../runtime/cli/recover-flags.ts';
import { addVolumeCommands } from '../../runtime/cli/volume-flags.ts';
import { runOn } from '../../runtime/client/computer.ts';
import { createExchange } from './network.ts';
import { answerProgram } from './programs.ts';

/** How long a command may wait for real files, or for a key to be derived, before the run counts as stuck. */
const realWaitMsMax = 60_000;
/** Short sleeps end late, as on a busy computer, because polling would otherwise take most of a run's time. */
const sleepMsMin = 1_500;

/** `dir` is for the owner's files. `look` tells the state of the project, and `log` gets each line of the story. */
export function createTerminal(cluster, { seed, dir, look, log }) {
  const { loop } = cluster;
  const random = createRandom(seed);
  const kubeconfig = join(dir, 'kubeconfig');
  writeFileSync(kubeconfig, JSON.stringify(kubeconfigFor(cluster.world.machines)));
  /** For each running command, how many simulated events it waits for. */
  const waits = new Map();
  let onWait = () => {};
  let lateUntilMs = 0;

  /** Stops the simulated clock while a command works with real files, so that their speed changes nothing. */
  async function pace() {
    await setImmediate();
    while ([...waits.values()].includes(0)) {
      const { promise, resolve, reject } = Promise.withResolvers();
      const timer = setTimeout(
        reject,
        realWaitMsMax,
        new Error('a command waits for something outside the simulation'),
      );
      onWait = resolve;
      await promise.finally(() => clearTimeout(timer));
      await setImmediate();
    }
    return Infinity;
  }

  /**
   * Starts a command, in a folder with the compose file of `release`. Resolves with its record once it has ended. The
   * record's `code` is null if the command was killed.
   */
  function run({ line, release, faults = [], answer, isQuiet }, { onLock, onFault }) {
    const record = { line, release, said: [], isDisturbed: !cluster.isCalm() || loop.now() < lateUntilMs };
    const ended = Promise.withResolvers();
    const hasEnded = () => !waits.has(record);
    waits.set(record, 0);
    log(`$ shoal ${line}`);

    function end(code) {
      if (!waits.delete(record)) return;
      log(code === null ? '(killed)' : `(exit ${code})`);
      ended.resolve(Object.assign(record, { code }));
      onWait();
    }

    function print(text) {
      if (hasEnded()) return;
      for (const each of stripVTControlCharacters(text).trimEnd().split('\n')) {
        // Only these are judged by the state of the project at their moment.
        record.said.push({ text: each, ...(/restore point|Going back/.test(each) && { seen: look() }) });
        if (!isQuiet) log(`  ${each}`);
      }
    }

    /** `begin` starts a simulated event, and returns a function that cancels its timer. A dead command never wakes. */
    const wait = (begin) =>
      new Promise((resolve, reject) => {
        if (hasEnded()) return;
        waits.set(record, waits.get(record) + 1);
        let isOpen = true;
        let cancel = () => {};
        const settle = (how) => (value) => {
          if (!isOpen || hasEnded()) return;
          isOpen = false;
          cancel();
          waits.set(record, waits.get(record) - 1);
          loop.wake();
          how(value);
        };
        cancel = begin({ resolve: settle(resolve), reject: settle(reject) });
        onWait();
      });

    const out = { write: print };
    const process = Object.assign(new EventEmitter(), {
      stdin: { isTTY: answer !== undefined },
      stdout: out,
      stderr: out,
      // Its code goes on, but can no longer print or send anything.
      exit: end,
    });

    function interrupt() {
      if (!hasEnded() && !runOn(computer, () => process.emit('SIGINT'))) end(130);
    }

    function strike(fault, { method, path }) {
      log(`! ${fault.kind} at ${method} ${path.split('?')[0]}`);
      record.isDisturbed = true;
      if (fault.kind === 'kill') end(null);
      if (fault.kind === 'ctrl-c') loop.after(0, interrupt);
      if (fault.kind === 'leader') loop.after(fault.afterMs, () => cluster.killLeader(fault.ms));
      onFault(fault);
    }

    const events = {
      locked: () => hasEnded() || onLock(record),
      expectLate: (ms) => (lateUntilMs = Math.max(lateUntilMs, loop.now() + ms + 1_000)),
    };
    const computer = {
      nowMs: loop.now,
      wallMs: loop.now,
      sleep: (ms, signal) =>
        wait(({ resolve, reject }) => {
          signal?.addEventListener('abort', () => reject(signal.reason), { once: true });
          const lateMs = ms === 0 ? 0 : Math.max(ms, sleepMsMin);
          return loop.after(lateMs, signal?.aborted ? () => reject(signal.reason) : resolve);
        }),
      every(ms, work) {
        let cancel = loop.after(ms, function tick() {
          if (hasEnded()) return;
          cancel = loop.after(ms, tick);
          runOn(computer, work);
        });
        return () => cancel();
      },
      randomUUID: () => `${hexOf(random.u32())}-0000-4000-8000-0000${hexOf(random.u32())}`,
      hostname: () => 'laptop',
      process,
      console: { log: print, error: print },
      async ask(prompt) {
        const typed = answer(prompt);
        print(`${prompt}${typed}`);
        return typed;
      },
      exchange: createExchange(cluster, events, { faults, wait, strike }),
      runProgram: async (words, options = {}) =>
        answerProgram(words, options, { release, snapshots: cluster.snapshots }),
    };
    const words = line.replaceAll('~', dir).split(' ');
    runOn(computer, () => programFor(kubeconfig, print).parseAsync(words, { from: 'user' })).then(
      () => end(process.exitCode ?? 0),
      (error) => {
        if (hasEnded()) return;
        print(`shoal: ${error.message}`);
        if (error instanceof TypeError || error instanceof ReferenceError) record.bug = error.stack;
        end(1);
      },
    );
    return ended.promise;
  }

  return { run, pace, hasLateRequests: () => loop.now() < lateUntilMs };
}

function programFor(kubeconfig, print) {
  const program = new Command('shoal').enablePositionalOptions().exitOverride().configureOutput({ writeErr: print });
  const same = (command) => command;
  addDeploy(program);
  addCompose(program, same);
  addBackupCommands(program, same, same);
  addVolumeCommands(program, same);
  addRecover(program);
  return program.hook(
    'preAction',
    (_program, command) => void Object.assign(command.opts(), { kubeconfig, anyCluster: true }),
  );
}

function kubeconfigFor(machines) {
  const names = machines.map(({ name }) => name);
  return {
    'current-context': names[0],
    contexts: names.map((name) => ({ name, context: { cluster: name, user: 'admin' } })),
    clusters: names.map((name) => ({
      name,
      cluster: { server: `https://${name}`, 'certificate-authority-data': 'AAAA' },
    })),
    users: [{ name: 'admin', user: { 'client-certificate-data': 'AAAA', 'client-key-data': 'AAAA' } }],
  };
}
