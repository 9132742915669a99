// How users write a call to their application: in a workload, and as a step or a look of the crash test.

import { z } from 'zod';

/** YAML would turn 007 into 7, and yes into true. */
const notText =
  'expected text; in YAML, put a placeholder in quotes, as in "{value}", and likewise a number, yes or no';
const text = z.string(notText).nullable();
const status = z.int().min(200).max(599);

const callFields = z.strictObject({
  call: z
    .string('expected the call; in YAML, put a command in quotes, as in "web: ls"')
    .min(1)
    .describe('"[METHOD] URL [BODY]", "SERVICE: COMMAND", or "MODULE#FUNCTION".'),
  headers: z.record(z.string().regex(/^[\w!#$%&'*+.^`|~-]+$/, "expected a header's name"), text).optional(),
  form: z.record(z.string(), text).optional().describe('The body, as the fields of a form.'),
  json: z.unknown().optional().describe('The body, as JSON.'),
  status: z
    .union([status, z.array(status).min(1)], 'expected an HTTP status, or a list of them')
    .optional()
    .describe('The statuses that mean success.'),
  expect: z.string().min(1).optional().describe('Text that the answer, or the address of its redirect, must contain.'),
  pick: z
    .record(z.string().regex(/^[A-Za-z_]\w*$/, 'expected a name of letters, digits and underscores'), z.string())
    .optional()
    .describe('Placeholders for later calls, each with its place in the answer, such as .data.token.'),
  values: z.string().optional().describe('The part of the answer that holds the data, such as .items[].title.'),
});

const notCall = 'expected a URL, "SERVICE: COMMAND", a module, or a mapping with "call"';
export const callSchema = z.union([z.string().min(1), callFields], notCall);

/** Several calls are made in turn, and the last one gives the answer. */
export const callsSchema = z.union(
  [z.string().min(1), callFields, z.array(callSchema).min(1)],
  `${notCall}, or a list of those`,
);

export type CallFields = z.output<typeof callFields>;
export type WrittenCalls = z.output<typeof callsSchema>;
