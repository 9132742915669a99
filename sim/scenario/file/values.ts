// The scalar values of scenario and experiment files.

import { z } from 'zod';
import { labelKeyError, labelValueError, nameError } from '../../../cluster/objects/values/names.ts';
import { quantityValue } from '../../../cluster/objects/quantity.ts';
import { parseLabelSelector } from '../../../cluster/objects/selector.ts';
import { defaultTimings, timingSecondsMax } from '../../../cluster/state/nodes/timings.ts';
import type { Timings } from '../../../cluster/state/nodes/timings.ts';

const unitMs: Readonly<Record<string, number>> = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 };
const notDuration = 'expected a duration with a unit, such as 500ms, 30s or 1m30s';

/** Parses to milliseconds, with their fractions. */
export const exactDuration = z
  .union([z.string().regex(/^(\d{1,9}(\.\d+)?(ms|s|m|h|d))+$/, notDuration), z.literal(0, notDuration)], notDuration)
  .transform((text) => {
    const parts = [...String(text).matchAll(/([\d.]+)([a-z]+)/g)];
    return parts.reduce((sum, [, amount, unit = '']) => sum + Number(amount) * (unitMs[unit] ?? 0), 0);
  });

export const duration = exactDuration.transform((ms) => Math.round(ms));

export const positiveDuration = duration.refine((ms) => ms > 0, 'must be longer than 0s');

const notRange = 'expected a duration such as 30s, or a range such as 1s..20s';

/** Parses to the least and the most milliseconds. */
export const durationRange = z
  .union([z.string(), z.literal(0, notDuration)], notDuration)
  .transform((given, context): readonly [number, number] => {
    const ends = given === 0 ? [given] : given.split(/ ?\.\. ?/);
    const [least, most = least] = ends.map((end) => duration.safeParse(end).data ?? NaN);
    if (least !== undefined && most !== undefined && least <= most && ends.length <= 2) return [least, most];
    context.addIssue({ code: 'custom', message: ends.length === 1 ? notDuration : notRange });
    return z.NEVER;
  });

const notDate = 'expected a date from 1980 to 2200, such as 2027-03-01 or 2027-03-01T12:00:00Z';

/** Parses to milliseconds since 1970. A day begins at midnight in UTC, and a time needs its zone. */
export const date = z
  .union([z.iso.date(notDate), z.iso.datetime({ offset: true, error: notDate })], notDate)
  .transform((text) => Date.parse(text))
  .refine((ms) => ms >= Date.UTC(1980, 0) && ms < Date.UTC(2201, 0), notDate);

const notShare = 'expected a share, such as 10% or 0.1';

export const share = z
  .union([z.string().regex(/^\d{1,3}(\.\d+)? ?%$/, notShare), z.number()], notShare)
  .transform((given) => (typeof given === 'number' ? given : Number(`${Number.parseFloat(given)}e-2`)))
  .refine((value) => value >= 0 && value <= 1, notShare);

const notQuantity = 'expected a quantity, such as 4, 500m or 8Gi';

export const quantity = z
  .union([z.string(), z.number()], notQuantity)
  .transform(String)
  .refine((text) => !text.startsWith('-') && quantityValue(text) !== null, notQuantity);

/** A string for which `errorOf` returns null. */
export function checkedString(errorOf: (text: string) => string | null): z.ZodString {
  return z.string().superRefine((text, context) => {
    const message = errorOf(text);
    if (message !== null) context.addIssue({ code: 'custom', message });
  });
}

export const objectName = checkedString((text) => nameError(text, 'subdomain'));
export const labelKey = checkedString(labelKeyError);
export const labelValue = checkedString(labelValueError);
export const labelSelector = checkedString((text) =>
  parseLabelSelector(text).ok ? null : 'expected a label selector, such as app=web',
);
export const count = z.int().min(0);

/** As a scenario writes a field that takes one name or several. */
export const oneOrList = (names: readonly string[]): string | string[] =>
  names.length === 1 ? names.join() : [...names];

const wholeSeconds = duration
  .refine((ms) => ms % 1000 === 0 && ms <= timingSecondsMax * 1000, 'must be whole seconds, and at most 1d')
  .transform((ms) => ms / 1000);

/** The defaults of --node-monitor-grace-period and --default-unreachable-toleration-seconds. */
export const kubernetesTimings: Timings = { ...defaultTimings, nodeGraceSeconds: 50, tolerationSeconds: 300 };

/** As written. `timingsOn` fills in the rest. */
export const givenTimings = z.union(
  [
    z.enum(['shoal', 'kubernetes']),
    z.strictObject({
      nodeGrace: wholeSeconds.optional().describe('How long a node must be silent before it is NotReady.'),
      toleration: wholeSeconds.optional().describe('How long replicas stay on a NotReady node by default.'),
      restartGrace: wholeSeconds.optional().describe('How long they stay after a clean stop or a cold start.'),
      evictionInterval: wholeSeconds.optional().describe('Time between batches of evicted nodes; 0s for no limit.'),
      rebalanceInterval: wholeSeconds.optional().describe('Time between rounds of rebalancing; 0s turns it off.'),
    }),
  ],
  'expected shoal, kubernetes, or a mapping with nodeGrace and toleration',
);

/** What a mapping omits has the platform's value. */
export function timingsOn(platform: 'shoal' | 'kubernetes', given: z.output<typeof givenTimings> = {}): Timings {
  if (typeof given === 'string') return timingsOn(given);
  const usual = platform === 'shoal' ? defaultTimings : kubernetesTimings;
  return {
    nodeGraceSeconds: given.nodeGrace ?? usual.nodeGraceSeconds,
    tolerationSeconds: given.toleration ?? usual.tolerationSeconds,
    restartGraceSeconds: given.restartGrace ?? usual.restartGraceSeconds,
    evictionIntervalSeconds: given.evictionInterval ?? usual.evictionIntervalSeconds,
    rebalanceIntervalSeconds: given.rebalanceInterval ?? usual.rebalanceIntervalSeconds,
    ...(given.rebalanceInterval === 0 && { isRepairOff: true }),
  };
}

export const timings = givenTimings.transform((given) => timingsOn('shoal', given));
