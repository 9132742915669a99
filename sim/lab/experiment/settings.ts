// Lists what is in effect under a policy, so that the report can name each setting in which two policies differ.

import { repairIntervalSeconds } from '../../../cluster/state/applications/repair.ts';
import type { SchedulingPolicy } from '../../../cluster/objects/records/applications/scheduling-policy.ts';
import type { QueueOptions } from '../engine/timeline/types.ts';
import type { RunParts } from './load.ts';

const taskHooks = ['order', 'rank', 'checkpointEveryMs', 'checkProgress'] as const;
const podHooks = ['filter', 'score', 'evaluate', 'plan'] as const;

/** `policy` is the loaded one, which has the settings that a module or a built-in policy brings along. */
export function settingsInEffect(
  { settings, voters }: RunParts,
  policy: SchedulingPolicy,
  queue: QueueOptions | undefined,
  hasServices: boolean,
): Record<string, string> {
  const { scheduler, ...others } = settings;
  const given = typeof scheduler === 'string' ? { policy: scheduler } : scheduler;
  const isOwn = typeof scheduler !== 'string' && (scheduler.module ?? scheduler.program) !== undefined;
  const defines = [...podHooks.filter((hook) => policy[hook]), ...taskHooks.filter((hook) => queue?.[hook])];
  const repairs = repairIntervalSeconds(settings.timings, policy) > 0;
  return flatten({
    ...others,
    queue: queue?.discipline,
    spares: queue?.spares || undefined,
    progressWindow: queue?.checkProgress && `${(queue.progressWindowMs ?? 0) / 1000}s`,
    scheduler: {
      policy: isOwn ? undefined : 'default',
      ...given,
      ...policy,
      ties: policy.ties ?? 'fewest-pods',
      // The row `planner` has its effect.
      repair: undefined,
    },
    defines: defines.join(', ') || undefined,
    voters: voters.length === 0 ? 'external' : voters.length,
    ...(hasServices && { planner: repairs ? 'on' : 'off' }),
  });
}

/** The values of nested mappings by their paths. */
export function flatten(settings: object, prefix = ''): Record<string, string> {
  const entries = Object.entries(settings).flatMap(([key, value]: [string, unknown]): [string, string][] => {
    if (value === undefined || typeof value === 'function') return [];
    const isMapping = typeof value === 'object' && value !== null && !Array.isArray(value);
    if (isMapping) return Object.entries(flatten(value, `${prefix}${key}.`));
    return [[prefix + key, typeof value === 'string' ? value : JSON.stringify(value)]];
  });
  return Object.fromEntries(entries);
}
