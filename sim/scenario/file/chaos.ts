// A scenario's `chaos`: faults that are drawn while it runs. `sim explore` adds it to scenarios with programs.

import { z } from 'zod';
import { chaosKinds, usualChaosKinds } from './chaos-kinds.ts';
import { scenarioLimits } from '../limits.ts';
import { positiveDuration } from './values.ts';

export const chaosSchema = z.strictObject({
  faults: z.int().min(0).max(scenarioLimits.chaosFaultsMax).describe('So many at most. The run ends after the last.'),
  kinds: z
    .array(z.enum(chaosKinds))
    .default([...usualChaosKinds])
    .describe('By default the usual ones, which a sound program must survive.'),
  pace: positiveDuration
    .optional()
    .describe('The longest wait before each fault. With it, the first fault waits for no regular work.'),
  atLeast: positiveDuration.optional().describe('The run lasts this long even if its faults are over sooner.'),
});

export type Chaos = z.output<typeof chaosSchema>;
