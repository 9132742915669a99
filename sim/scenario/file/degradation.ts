// What the fault `degrade` does to its targets, which otherwise keep working.

import { z } from 'zod';
import { positiveDuration, share } from './values.ts';

const ofPods = {
  slowdown: z.number().min(1).max(1e6).describe('Requests take this many times as long, with no more CPU.'),
  errors: share.describe('The share of requests that are answered with an error.'),
  latency: positiveDuration.describe("The delay of a pod's packets, or of the messages of a node's peer, each way."),
  loss: share.describe('The share of those that are lost.'),
  diskLatency: positiveDuration.describe(
    "The time of each sync of the programs, and on a node also of its peer's log.",
  ),
  failedSyncs: share.describe("The share of programs' syncs that fail with EIO."),
  disk: z.literal('full').describe("Programs' writes fail for lack of space."),
};

export const degradation = z
  .strictObject({
    ...ofPods,
    failedPulls: share.describe('The share of image pulls that fail.'),
    failedStarts: share.describe('The share of container starts that fail.'),
    clockAhead: positiveDuration,
    clockBehind: positiveDuration,
    pressure: z.enum(['memory', 'disk', 'pids']).describe('What a program outside the cluster uses up.'),
    engine: z.enum(['down', 'hung']).describe('The container engine stops working. Containers keep running.'),
    podTraffic: z.literal('dropped').describe("The node forwards no pod traffic, but its peer's messages pass."),
  })
  .partial()
  .refine((given) => Object.keys(given).length > 0, 'name at least one effect, such as "slowdown" or "loss"');

export type Degradation = z.output<typeof degradation>;

export const appliesToPods = (by: Degradation): boolean => Object.keys(by).every((name) => name in ofPods);
export const podEffects = Object.keys(ofPods);

/** For stories: `latency 0.2 s, loss 10%`. */
export function describeDegradation(by: Degradation): string {
  const effects = Object.entries(by).map(([name, value]) => {
    if (typeof value !== 'number' || name === 'slowdown') return `${name} ${value}`;
    return /latency|clock/i.test(name) ? `${name} ${value / 1000} s` : `${name} ${Number((value * 100).toFixed(3))}%`;
  });
  return effects.join(', ');
}
