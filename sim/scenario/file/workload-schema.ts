// The field `workload` of a scenario, which a compose file has as `x-shoal.workload`.

import { z } from 'zod';
import { callsSchema } from './calls/schema.ts';
import { duration } from './values.ts';

export const workloadKinds = ['values', 'transactions', 'register'] as const;
export type WorkloadKind = (typeof workloadKinds)[number];

export const isolationLevels = ['read-committed', 'snapshot', 'serializable', 'strict-serializable'] as const;
export type IsolationLevel = (typeof isolationLevels)[number];

/** A run may have to wait for this several times. */
const withinMsMax = 2 * 3_600_000;

const optionalCalls = (description: string): z.ZodOptional<typeof callsSchema> =>
  callsSchema.optional().describe(description);

export const workloadSchema = z.strictObject({
  kind: z.enum(workloadKinds).default('values').describe('What Shoal generates and checks.'),
  module: z.string().min(1).optional().describe('A module whose functions are the calls that are not given here.'),
  setup: optionalCalls('Made once, before all others.'),
  login: optionalCalls('Made by each client before its first call, and again when its session has ended.'),
  add: optionalCalls('Adds {value} to the values of {key}.'),
  read: z
    .union([callsSchema, z.array(callsSchema).min(1)], 'expected a call, or a list with one for each view')
    .optional()
    .describe('Shows the values of {key}. A list names several views, which must all show them.'),
  within: duration
    .refine((ms) => ms <= withinMsMax, 'must be at most 2h')
    .optional()
    .describe('How long the last checks wait for a value. By default no time.'),
  twice: z.literal('allowed', 'expected "allowed"').optional().describe('A value may show more than once.'),
  isolation: z.enum(isolationLevels).optional().describe('What the transactions must satisfy.'),
  begin: optionalCalls('Begins a transaction.'),
  commit: optionalCalls('Commits it.'),
  rollback: optionalCalls('Ends it after an error. Without this, the client starts afresh.'),
  write: optionalCalls('Sets the register {key} to {value}.'),
  swap: optionalCalls('Likewise, but only if it holds {from}.'),
});

export type WrittenWorkload = z.output<typeof workloadSchema>;
