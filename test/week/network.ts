// Carries one command's requests to the simulated cluster, and lets its faults strike.
//
// A fault is `{ kind, change, request }`. It strikes at the command's `change`th write to the project, or else
// `request` requests after that. With a `change` of 0, the requests count from the command's start. Instead of a
// `change`, a named week gives a pattern to `match` the write's method, path and body, which outlasts changes of the code.
// A script that changes a machine counts as a write too. A fault with `printed` strikes at that line of the output
// instead, which is a number or a pattern, and one with `atMs` that long after the command's start.
// The request at which a command is killed still goes out, unless the fault `isUnsent`.

import { PassThrough } from 'node:stream';
import { NoAnswer } from '../../runtime/client/repeats.ts';
import { sdkLimits } from '../../sdk/limits.ts';
import { notTaken } from '../../sim/world/ports/clients.ts';
import { numberAt } from './kubeconfigs.ts';

const isLock = ({ path }) => path.includes('/leases');
const isWrite = ({ method, path, body }) => method !== 'GET' && !`${path}${body}`.includes('dryRun');

/** Returns a function that is shown each request, strikes with the faults that are due, and returns them. */
export function scheduleFaults(faults, strike) {
  let changes = 0;
  const pending = faults.map((fault) => ({ fault, left: fault.request ?? 0, hasBegun: false }));
  return (request) => {
    const isChange = isWrite(request) && !isLock(request);
    if (isChange) changes += 1;
    const isMatch = (pattern) => isChange && RegExp(pattern).test(`${request.method} ${request.path} ${request.body}`);
    for (const each of pending)
      each.hasBegun ||= each.fault.match === undefined ? changes >= each.fault.change : isMatch(each.fault.match);
    const due = pending.filter((each) => each.hasBegun && each.left-- === 0).map(({ fault }) => fault);
    for (const fault of due) strike(fault, request);
    return due;
  };
}

/**
 * Returns the `exchange` of the command's computer. `strike` carries out the faults that don't concern the network,
 * and `command` is told when the command has locked the project, and when its late requests will have arrived.
 */
export function createExchange(
  cluster,
  command,
  { faults, wait, grant, strike, faultsAt = scheduleFaults(faults, strike) },
) {
  const { loop } = cluster;
  let cutUntilMs = 0;
  const delayedByProxy = new Set();

  /** A faulty `proxy` treats the command's first write to each path as a `late` request, and resets its connection. */
  function proxyFault(request) {
    const proxy = faults?.find(({ kind }) => kind === 'proxy');
    const key = `${request.method} ${request.path.split('?')[0]}`;
    if (proxy === undefined || !isWrite(request) || isLock(request) || delayedByProxy.has(key)) return undefined;
    delayedByProxy.add(key);
    return { ...proxy, isReset: true };
  }

  function send(number, request, { resolve, reject }) {
    const response = (statusCode, headers) => Object.assign(new PassThrough(), { statusCode, headers });
    const chunks = [];
    let head;
    cluster.deliver(number, request, {
      answer({ status, headers, body }) {
        if (isLock(request) && isWrite(request) && status < 300) command.locked();
        resolve(response(status, headers).end(body));
      },
      open: (...given) => (head = given),
      chunk: (text) => chunks.push(text),
      end: () => resolve(response(...head).end(chunks.join(''))),
      broken: (reason) => reject(new NoAnswer(reason, reason !== notTaken)),
    });
  }

  function sendLate(number, request, ms) {
    command.expectLate(ms);
    loop.after(ms, () => send(number, request, { resolve() {}, reject() {} }));
  }

  // As behind a proxy that refuses them, there are no watches, which would only make the commands check more often.
  const refusal = async () => Object.assign(new PassThrough(), { statusCode: 403, headers: {} }).end();
  const exchange = (endpoint, server, given, options) =>
    wait((waiter) => {
      const { attemptMs = sdkLimits.requestTimeoutMs, connectMs = attemptMs, silenceMs, signal } = options;
      const request = { ...given, grant, credentials: endpoint.credentials };
      const number = numberAt(server);
      // A machine that is off doesn't even refuse the connection.
      if (cluster.isOff?.(number)) {
        const giveUp = () => waiter.reject(new NoAnswer('timed out', false));
        signal?.addEventListener('abort', giveUp, { once: true });
        return loop.after(connectMs, giveUp);
      }
      const reset = () => waiter.reject(new NoAnswer('connection reset by peer', true));
      const due = faultsAt(request);
      const find = (kind) => due.find((fault) => fault.kind === kind);
      if (find('kill')?.isUnsent) return () => {};
      if (find('cut')) cutUntilMs = loop.now() + find('cut').ms;
      const late = find('late') ?? proxyFault(request);
      if (loop.now() < cutUntilMs) sendLate(number, request, cutUntilMs - loop.now() + (find('cut')?.ms ?? 0));
      else if (late) sendLate(number, request, late.ms);
      else send(number, request, find('lost-answer') ? { resolve: reset, reject: reset } : waiter);
      // A proxy may drop the client at once, and pass its request on much later.
      if (late?.isReset) reset();
      return loop.after(Math.min(attemptMs, silenceMs || Infinity), () =>
        waiter.reject(new NoAnswer('timed out', true)),
      );
    });
  return (...call) => (call[2].path.includes('?watch=true') ? refusal() : exchange(...call));
}
