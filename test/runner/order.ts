// Orders jobs by how long they take, and divides them into shards.

import { readFileSync, writeFileSync } from 'node:fs';
import { keyOf } from './records.ts';

/** The times of the slow jobs, for a checkout that has no records yet. `--save-times` rewrites it. */
const timesFile = new URL('./times.json', import.meta.url);
const usualTimes = JSON.parse(readFileSync(timesFile, 'utf8'));

/** Only jobs that take at least this many seconds have their time saved. */
const slowSeconds = 10;

/** The estimate for a job without a saved time. A batch loses its saved time when its first file changes. */
const secondsPerFile = 5;

export const usualSeconds = (job) => usualTimes[keyOf(job)] ?? secondsPerFile * job.files.length;

/** A job's cost, for ordering. Simulations mostly wait for a free core, so they count by CPU time, not wall time. */
export function costSeconds(job, { seconds, cpuSeconds }) {
  return job.kind === 'simulation' ? (cpuSeconds ?? seconds) : seconds;
}

/** Puts the slowest jobs first, so that a run doesn't end with one long job running alone. */
export const slowestFirst = (jobs, secondsOf) => jobs.toSorted((a, b) => secondsOf(b) - secondsOf(a));

/**
 * The jobs of shard `index` (1-based) out of `count`. All shards must pass the same jobs and times, so don't use local
 * records.
 */
export function shardOf(jobs, { index, count }, secondsOf = usualSeconds) {
  const shards = Array.from({ length: count }, () => ({ jobs: [], seconds: 0 }));
  for (const job of slowestFirst(jobs, secondsOf)) {
    const [shortest] = shards.toSorted((a, b) => a.seconds - b.seconds);
    shortest.jobs.push(job);
    shortest.seconds += secondsOf(job);
  }
  return shards[index - 1].jobs;
}

/** Returns null unless the text is `K/N`, with K from 1 to N. */
export function parseShard(text) {
  const match = /^([1-9]\d{0,2})\/([1-9]\d{0,2})$/.exec(text);
  if (match === null) return null;
  const shard = { index: Number(match[1]), count: Number(match[2]) };
  return shard.index <= shard.count ? shard : null;
}

export function saveTimes(jobs, secondsOf) {
  const slow = slowestFirst(jobs, secondsOf).filter((job) => secondsOf(job) >= slowSeconds);
  const times = Object.fromEntries(slow.map((job) => [keyOf(job), Math.round(secondsOf(job))]));
  writeFileSync(timesFile, `${JSON.stringify(times, null, 2)}\n`);
}
