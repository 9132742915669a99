// Runs `shoal` commands, as they are typed, on simulated computers and on the cluster's clock.

import { EventEmitter } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { argv, execArgv, execPath } from 'node:process';
import { setImmediate } from 'node:timers/promises';
import { stripVTControlCharacters } from 'node:util';
import { createRandom, hexOf } from '../../cluster/random.ts';
import { runOn } from '../../runtime/client/computer.ts';
import { countRoundTrips } from '../round-trips.ts';
import { runNested, runTyped } from './commands.ts';
import { numberAt, ownersKubeconfig } from './kubeconfigs.ts';
import { createExchange, scheduleFaults } from './network.ts';
import { answerProgram, realCompose } from './programs.ts';
import { createSsh } from './ssh.ts';
import { isChore } from './told.ts';

/** How long a command may wait for real files, or for a key to be derived, before the run counts as stuck. */
const realWaitMsMax = 60_000;
/** Short sleeps end late, as on a busy computer, because polling would otherwise take most of a run's time. */
const sleepMsMin = 1_500;
/** A chore that has been silent for a while polls ever more slowly, down to this. */
const choreSleepMsMax = 15_000;

/** `dir` is for the owner's files. `look` tells the state of the project, and `log` gets each line of the story. */
export function createTerminal(cluster, { seed, dir, look, log }) {
  const { loop } = cluster;
  const random = createRandom(seed);
  const kubeconfig = join(dir, 'kubeconfig');
  writeFileSync(kubeconfig, ownersKubeconfig(cluster.world.machines.filter(({ rejoins }) => !rejoins)));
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
   * record's `code` is null if the command was killed. The real Compose reads one `file` or several, and a `grant` limits the rights.
   */
  function run({ line, release, faults = [], answer, isQuiet, file, grant }, { onLock, onFault }) {
    const record = { line, release, said: [], isDisturbed: !cluster.isCalm() || loop.now() < lateUntilMs };
    const ended = Promise.withResolvers();
    const hasEnded = () => !waits.has(record);
    let printedAtMs = loop.now();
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
      printedAtMs = loop.now();
      const before = record.said.length;
      for (const each of stripVTControlCharacters(text).trimEnd().split('\n')) {
        // Only these are judged by the state of the project at their moment.
        record.said.push({
          text: each,
          atMs: loop.now(),
          ...(/restore point|Going back|^Stopping/.test(each) && { seen: look() }),
        });
        if (!isQuiet) log(`  ${each}`);
      }
      const isDue = ({ printed }) =>
        typeof printed === 'string' ? RegExp(printed).test(text) : before < printed && printed <= record.said.length;
      for (const fault of faults.filter(isDue)) strike(fault, { method: 'that', path: 'line' });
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
      log(`! ${fault.kind}${fault.machine ? ` of ${fault.machine}` : ''} at ${method} ${path.split('?')[0]}`);
      Object.assign(record, { isDisturbed: true, hasFault: true });
      if (fault.kind === 'kill') end(null);
      if (fault.kind === 'ctrl-c') loop.after(0, interrupt);
      if (fault.kind === 'leader') loop.after(fault.afterMs, () => cluster.killLeader(fault.ms));
      if (fault.kind === 'power') cluster.cutPower(fault.machine, fault.ms);
      onFault(fault);
    }

    const events = {
      locked: () => hasEnded() || onLock(record),
      expectLate: (ms) => (lateUntilMs = Math.max(lateUntilMs, loop.now() + ms + 1_000)),
    };
    for (const fault of faults.filter(({ atMs }) => atMs !== undefined))
      loop.after(fault.atMs, () => hasEnded() || strike(fault, { method: 'that', path: 'moment' }));
    const faultsAt = scheduleFaults(faults, strike);
    const sleep = (ms) => wait(({ resolve }) => loop.after(ms, resolve));
    const drowsyMs = () => (isChore(line) ? Math.min((loop.now() - printedAtMs) / 6, choreSleepMsMax) : 0);
    const { counts, exchange } = countRoundTrips(createExchange(cluster, events, { faults, wait, faultsAt, grant }));
    Object.assign(record, { counts, programs: [] });
    const computer = {
      nowMs: loop.now,
      wallMs: () => loop.now() + cluster.world.machine(1).wallJumpMs,
      sleep: (ms, signal) =>
        wait(({ resolve, reject }) => {
          signal?.addEventListener('abort', () => reject(signal.reason), { once: true });
          const lateMs = ms === 0 ? 0 : Math.max(ms, sleepMsMin, drowsyMs());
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
      randomInt: (limit) => random.below(limit),
      hostname: () => 'laptop',
      process,
      console: { log: print, error: print },
      async ask(prompt) {
        const typed = answer(prompt);
        print(`${prompt}${typed}`);
        return typed;
      },
      exchange,
      async handshake({ url }, authority) {
        await sleep(10);
        return authority === cluster.machines.authority && cluster.world.machine(numberAt(url)).life?.member === true;
      },
      connectSsh: (destination) =>
        createSsh(cluster, { ...events, dir, sleep, faultsAt, runShoal: runNested })(destination),
      async runProgram(words, options = {}) {
        record.programs.push(words.join(' '));
        return words[0] === execPath
          ? runSelf(words)
          : answerProgram(words, options, {
              release: file ? { file: realCompose } : release,
              snapshots: cluster.snapshots,
            });
      },
    };
    const words = line.replaceAll('~', dir).split(' ');
    if (file !== undefined && ['deploy', 'compose'].includes(words[0]))
      words.splice(1, 0, ...[file].flat().flatMap((each) => ['-f', each]));
    runOn(computer, () => runTyped(words, kubeconfig)).then(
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

/** `shoal add` runs `shoal` again, with this process's own program and script. */
const runSelf = (words) =>
  runNested(words.slice(1 + execArgv.length + argv.slice(1, 2).length)).then(
    (output) => ({ code: 0, output, errors: '' }),
    ({ message }) => ({ code: 1, output: '', errors: message }),
  );
