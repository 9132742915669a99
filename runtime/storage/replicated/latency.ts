// Measures the two delays that decide whether a volume writes through: the network's round trip and the disk's flush.

import { once } from 'node:events';
import { connect } from 'node:net';
import type { Socket } from 'node:net';
import { join } from 'node:path';
import { volumeEngineLimits } from '../../../cluster/limits/volume-engine.ts';
import type { StoreAddress } from '../../../cluster/objects/records/volumes/replicated-volume.ts';
import { runTool } from '../../host/command.ts';
import { toolWithin } from './tools.ts';

const { roundTripSamples, flushSamples, flushTimingMs, flushTimeKeptMs } = volumeEngineLimits;

/** The round trip to the most distant store that answers, in microseconds, or 0 if none does. */
export async function longestRoundTripUs(
  addresses: readonly StoreAddress[],
  timeoutMs: number,
  asksKernel = false,
): Promise<number> {
  const signal = AbortSignal.timeout(timeoutMs);
  const times = await Promise.all(addresses.map((address) => quickestHandshakeMs(address, asksKernel, signal)));
  return Math.ceil(1_000 * Math.max(0, ...times.filter(Number.isFinite)));
}

/** Lost packets and a busy peer only ever add time, so the quickest TCP handshake is the best estimate. */
async function quickestHandshakeMs(
  { host, port }: StoreAddress,
  asksKernel: boolean,
  signal: AbortSignal,
): Promise<number> {
  const sockets: Socket[] = [];
  let quickestMs = Infinity;
  try {
    while (sockets.length < roundTripSamples) {
      const socket = connect(port, host).on('error', () => undefined);
      sockets.push(socket);
      const startMs = performance.now();
      await once(socket, 'connect', { signal });
      quickestMs = Math.min(quickestMs, performance.now() - startMs);
    }
  } catch {
    // The earlier handshakes count.
  }
  const kernelMs = asksKernel && Number.isFinite(quickestMs) ? await kernelTimesMs(sockets, port) : [];
  for (const socket of sockets) socket.destroy();
  return Math.min(quickestMs, ...kernelMs);
}

/** How long the kernel found these handshakes to take. Empty if `ss` is missing, or doesn't say. */
async function kernelTimesMs(sockets: readonly Socket[], port: number): Promise<number[]> {
  const own = sockets.flatMap(({ localPort }) => (localPort ? `sport = :${localPort}` : [])).join(' or ');
  const { output } = await runTool('ss', ['--tcp', '--info', '--numeric', `dport = :${port} and ( ${own} )`]);
  return [...output.matchAll(/\bminrtt:([\d.]+)/g)].map(([, ms]) => Number(ms)).filter((ms) => ms > 0);
}

/** Prints the median time of a synced overwrite. It runs in a process of its own, because the disk may hang. */
const flushScript =
  `const fs = require('fs'), path = process.argv[1], file = fs.openSync(path, 'wx', 0o600), times = [];
fs.unlinkSync(path);
for (let totalMs = 0; times.length < ${flushSamples} && totalMs < ${flushTimingMs / 4}; totalMs += times.at(-1)) {
  const startMs = performance.now();
  fs.writeSync(file, Buffer.alloc(4096, times.length + 1), 0, 4096, 0);
  fs.fdatasyncSync(file);
  times.push(performance.now() - startMs);
}
console.log(String(times.sort((a, b) => a - b)[times.length >> 1]));`.replaceAll('\n', ' ');

/** Returns a function that gives the flush time of the copies' disk in microseconds, or null if it can't be measured. */
export function createFlushTimer(dir: string): () => Promise<number | null> {
  let last: { readonly untilMs: number; readonly flushUs: Promise<number | null> } | null = null;
  async function measure(): Promise<number> {
    const path = join(dir, 'volumes', `.flush-${crypto.randomUUID()}`);
    return Math.ceil(1_000 * Number(await toolWithin(flushTimingMs, process.execPath, '--eval', flushScript, path)));
  }
  return () => {
    if (last === null || performance.now() > last.untilMs)
      last = { untilMs: performance.now() + flushTimeKeptMs, flushUs: measure().catch(() => null) };
    return last.flushUs;
  };
}
