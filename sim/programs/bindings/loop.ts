// The event loop. Node's real loop keeps turning, and runs promises and immediates as always. Whenever it has nothing
// left to do, one of its immediates blocks until the kernel has the next event.

import type { ProcessEvent } from '../protocol/messages.ts';
import { saveCompiledCode } from './compiled.ts';
import { binding } from './internals.ts';
import { call, clocks, requests, setup } from './kernel.ts';
import { deliverSignal } from './signals.ts';
import { deliverToSocket, hasSocketsThatKeepAlive } from './tcp.ts';
import {
  hasImmediates,
  hasOnlyUnrefImmediates,
  hasTimersThatKeepAlive,
  resetClockSteps,
  runTimers,
  timers,
} from './time.ts';

/** A program that always has immediates would stop the clock, so this many rounds of them take `busyMs`. */
const busyRounds = 200;
const busyMs = 5;
const stepsPerMemoryCheck = 256;
const unsettledAwaitCode = 13;

const schedule = setImmediate;
const { memoryUsage } = process;
let rounds = 0;
let steps = 0;
let realWork = 0;
let isStopped = false;
let hasPostedMessage = false;
let hasAnnouncedExit = false;

export function startLoop(): void {
  // The real loop delivers messages between ports, one round later.
  const { postMessage } = MessagePort.prototype;
  MessagePort.prototype.postMessage = function (...args: unknown[]) {
    hasPostedMessage = true;
    Reflect.apply(postMessage, this, args);
  };
  schedule(step);
}

/** Simulated time stands still until the promise has settled. The program must not be able to see when that is. */
export function awaitRealWork(work: Promise<unknown>): void {
  realWork += 1;
  function settled(): void {
    realWork -= 1;
    if (realWork > 0 || !isStopped) return;
    isStopped = false;
    schedule(step);
  }
  work.then(settled, settled);
}

const isIdle = (): boolean => requests.size + realWork === 0 && !hasTimersThatKeepAlive() && !hasSocketsThatKeepAlive();

/** Node begins no round for immediates that don't keep it alive. */
function skipsLastRound(): boolean {
  const beginsRound = steps === 0 || rounds > 0;
  return (
    beginsRound &&
    hasOnlyUnrefImmediates() &&
    !hasPostedMessage &&
    isIdle() &&
    process.listenerCount('beforeExit') === 0
  );
}

function step(): void {
  if (skipsLastRound()) return exit();
  const isBusy = hasImmediates() || hasPostedMessage;
  hasPostedMessage = false;
  if (isBusy && rounds < busyRounds) {
    rounds += 1;
    return void schedule(step);
  }
  isStopped = realWork > 0;
  if (isStopped) return;
  rounds = 0;
  // This comes first, because the program's callback may throw.
  schedule(step);
  if (!isBusy && isIdle()) return finish();
  hasAnnouncedExit = false;
  steps += 1;
  resetClockSteps();
  saveCompiledCode(steps);
  if (steps % stepsPerMemoryCheck === 0 && memoryUsage().external > setup.bufferBytesMax) call('outOfMemory');
  dispatch(call('wait', isBusy ? Math.min(clocks.nowMs + busyMs, timers.dueMs ?? Infinity) : timers.dueMs));
}

/** Listeners of `beforeExit` get a round in which to start more work. */
function finish(): void {
  if (hasAnnouncedExit) return exit();
  hasAnnouncedExit = true;
  process.emit('beforeExit', Number(process.exitCode ?? 0));
}

const exit = (): void => exitWhenDone(Number(process.exitCode ?? 0) || (isStillLoading() ? unsettledAwaitCode : 0));

const exitWhenDone = process.exit.bind(process);
const { privateSymbols, getPromiseDetails, constants } = binding<{
  privateSymbols: { entry_point_promise_private_symbol: symbol };
  getPromiseDetails(promise: unknown): [state: number] | undefined;
  constants: { kPending: number };
}>('util');

/** Whether a top-level `await` has yet to settle. */
function isStillLoading(): boolean {
  const loaded = (globalThis as Record<symbol, unknown>)[privateSymbols.entry_point_promise_private_symbol];
  return getPromiseDetails(loaded)?.[0] === constants.kPending;
}

function dispatch(event: ProcessEvent): void {
  if (event[0] === 'timer') return runTimers();
  if (event[0] === 'signal') return deliverSignal(event[1]);
  if (event[0] !== 'done') return deliverToSocket(event);
  const [, request, value] = event;
  const done = requests.get(request);
  requests.delete(request);
  done?.(value);
}
