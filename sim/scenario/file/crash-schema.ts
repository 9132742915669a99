// A scenario's field `crashStates`.

import { z } from 'zod';
import { losses, restarts } from '../../programs/recording/states.ts';
import { callsSchema } from './calls/schema.ts';
import { coverages, crashGuarantees } from './crash-guarantees.ts';
import { count } from './values.ts';

const savedCrash = z.strictObject({
  operation: count.describe('So many operations of the phase, or of the recovery, are done.'),
  after: z.string().describe('The last of them.'),
  loses: z.enum(losses),
  file: z
    .strictObject({
      path: z.string(),
      writtenBy: count.describe('The last operation that wrote it, counted likewise.'),
    })
    .optional()
    .describe('For a loss of one file.'),
});

export const crashStatesSchema = z.strictObject({
  login: callsSchema.optional().describe('Made after each start, before the first step or look.'),
  steps: z.array(callsSchema).optional().describe('Ordinary use, each as "SERVICE: COMMAND", a URL or another call.'),
  looks: z.array(callsSchema).optional().describe('Likewise what shows the data.'),
  upgrade: z.string().min(1).optional().describe('A second version of the compose project or of the scenario.'),
  require: z.array(z.enum(crashGuarantees)).optional().describe('What makes a half-done or lost step a finding.'),
  accept: z
    .array(z.string().regex(/\S/, 'expected a part of what the program says'))
    .optional()
    .describe(
      'Known findings, each by a part of what the program says, or "first start" for those that new volumes cure.',
    ),
  cover: z.enum(coverages).optional().describe('The states that a pass needs. By default the minimum.'),
  state: savedCrash
    .extend({
      phase: count.describe('0 is the first start. The steps, the restart and the upgrade follow.'),
      restart: z
        .enum(restarts)
        .optional()
        .describe('With docker, containers keep their files. With boot, they also start at once.'),
      again: savedCrash.optional().describe('A second crash, during the recovery.'),
    })
    .optional()
    .describe('In a saved finding: the one state that `sim run` tries.'),
});

export type CrashSettings = z.output<typeof crashStatesSchema>;
export type SavedCrash = z.output<typeof savedCrash>;
