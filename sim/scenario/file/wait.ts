// The state that a step or a fault waits for.

import { z } from 'zod';
import { parsePath } from '../../../cluster/api/custom/jsonpath.ts';
import type { JsonPath } from '../../../cluster/api/custom/jsonpath.ts';
import { labelSelector } from './values.ts';

export type Wait = z.output<typeof wait>;

/** What `kubectl wait --for` accepts. `text` is as the user wrote it. */
export type WaitGoal = { readonly text: string } & (
  | { readonly type: 'create' | 'delete' }
  | { readonly type: 'condition'; readonly condition: string; readonly status: string }
  | { readonly type: 'jsonpath'; readonly path: JsonPath; readonly value: string | null }
);

const notGoal = 'expected create, delete, condition=TYPE[=STATUS] or jsonpath={PATH}[=VALUE]';

export const wait = z.strictObject({
  apiVersion: z.string(),
  kind: z.string(),
  namespace: z.string().default('default'),
  name: z.string().optional().describe('Without a name: all objects that match, and at least one.'),
  selector: labelSelector.optional(),
  any: z.boolean().optional().describe('One of the objects is enough.'),
  for: z
    .string()
    .describe('As for kubectl wait: create, delete, condition=Ready or jsonpath={.status.phase}=Running.')
    .transform((text, context): WaitGoal => {
      const goal = parseWaitGoal(text);
      if (goal === null) context.addIssue({ code: 'custom', message: notGoal });
      return goal ?? z.NEVER;
    }),
});

export function parseWaitGoal(text: string): WaitGoal | null {
  if (text === 'create' || text === 'delete') return { text, type: text };
  const [, condition, status = 'True'] = /^condition=([^=\s]+)(?:=(\S+))?$/.exec(text) ?? [];
  if (condition !== undefined) return { text, type: 'condition', condition, status };
  // A shell would have removed the quotes of a line copied from kubectl.
  const [, , source, value = null] = /^jsonpath=(['"]?)\{(.+?)\}\1(?:=(.*))?$/.exec(text) ?? [];
  const path = source === undefined ? null : parsePath(source);
  return path === null ? null : { text, type: 'jsonpath', path, value: value?.replace(/^(['"])(.*)\1$/, '$2') ?? null };
}
