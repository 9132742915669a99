// Reads the output of `shoal rehearse -o json`, which may come from any file that the user picks.

import * as z from 'zod/mini';
import type { Rehearsal } from '../../../../sdk/rehearsal.ts';

const outcome = z.object({
  downSeconds: z.nullable(z.number()),
  degradedSeconds: z.nullable(z.number()),
  obstacle: z.nullable(z.string()),
  why: z.string(),
});

const trial = z.object({
  failure: z.object({ title: z.string(), kind: z.string(), nodes: z.array(z.string()) }),
  quorumLost: z.boolean(),
  outcomes: z.record(z.string(), outcome),
});

/** The fields that the page shows. */
const schema = z.object({
  survives: z.boolean(),
  applications: z.array(z.object({ id: z.string() })),
  placement: z.optional(z.array(z.object({ name: z.string(), node: z.string(), application: z.string() }))),
  voters: z.optional(z.array(z.string())),
  trials: z.array(trial),
  assumptions: z.array(z.string()),
  unknowns: z.optional(z.array(z.string())),
  cautions: z.optional(z.array(z.string())),
  fixes: z.array(z.object({ description: z.string(), command: z.nullable(z.string()) })),
});

/** Returns null if the text is not a rehearsal. */
export function parseRehearsal(text: string): Rehearsal | null {
  try {
    const value: unknown = JSON.parse(text);
    return schema.safeParse(value).success ? (value as Rehearsal) : null;
  } catch {
    return null;
  }
}
