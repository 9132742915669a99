// Runs the calls about one pod or claim in order, and reports a call that hangs.
//
// A call that is stuck in the kernel can't be cancelled. It is answered with a failure, and so is every call behind
// it until it moves again. Calls are safe to repeat, so the kubelet's retries pick up from there.

import { volumeLimits } from '../../../cluster/limits/volumes.ts';
import type { VolumeCall, VolumeResult } from '../../../cluster/ports/volumes.ts';
import type { Runner } from './runner.ts';

interface Job extends PromiseWithResolvers<VolumeResult> {
  readonly call: VolumeCall;
}

interface Lane {
  readonly waiting: Job[];
  stall: Error | null;
}

interface LaneOptions {
  readonly log: (line: string) => void;
  readonly stallMs?: number;
}

export function createLanes(
  run: Runner,
  { log, stallMs = volumeLimits.stallMs }: LaneOptions,
): (call: VolumeCall) => Promise<VolumeResult> {
  const lanes = new Map<string, Lane>();

  async function drain(key: string, lane: Lane): Promise<void> {
    for (let job = lane.waiting.shift(); job !== undefined; job = lane.waiting.shift()) await watch(lane, job);
    lanes.delete(key);
  }

  async function watch(lane: Lane, job: Job): Promise<void> {
    const { call } = job,
      subject = subjectOf(call),
      owner = 'pod' in call ? ` of pod ${call.pod}` : '';
    const timer = setTimeout(() => {
      lane.stall = new Error(
        `${subject} has not responded for ${stallMs / 1000} s; check the disk or server that holds it`,
      );
      log(`${subject}${owner} has not responded for ${stallMs / 1000} s; only the pods that use it wait`);
      for (const each of [job, ...lane.waiting.splice(0)]) each.reject(lane.stall);
    }, stallMs);
    function moved(): void {
      if (lane.stall !== null) log(`${subject}${owner} responds again`);
      lane.stall = null;
      timer.refresh();
    }
    await run(call, moved).then(job.resolve, job.reject);
    moved();
    clearTimeout(timer);
  }

  return (call) => {
    const key = keyOf(call),
      running = lanes.get(key),
      lane = running ?? { waiting: [], stall: null };
    if (lane.stall !== null) return Promise.reject(lane.stall);
    if (lane.waiting.length >= volumeLimits.queuedCallsMax)
      return Promise.reject(new Error('too many volume operations are waiting'));
    const job = { call, ...Promise.withResolvers<VolumeResult>() };
    lane.waiting.push(job);
    lanes.set(key, lane);
    if (running === undefined) void drain(key, lane);
    return job.promise;
  };
}

/** Measuring changes nothing, so it doesn't wait for a pod's other calls. */
function keyOf(call: VolumeCall): string {
  if ('handle' in call) return `${call.call} ${call.handle}`;
  if (call.call === 'list') return call.call;
  return call.call === 'measure' ? `measure ${call.pod}` : call.pod;
}

function subjectOf(call: VolumeCall): string {
  if ('handle' in call) return `volume ${call.handle}`;
  if ('volumePath' in call) return `the volume at ${call.volumePath}`;
  if (call.call !== 'set-up') return 'the directory';
  const { source, name } = call;
  if (source.kind === 'nfs') return `volume "${name}" (${source.server}:${source.path})`;
  if (source.kind === 'host') return `volume "${name}" (${source.path})`;
  return source.kind === 'local' ? `volume "${name}" (${source.handle})` : `volume "${name}"`;
}
