// The steps of a scenario: what a user does to the cluster while it runs.

import { z } from 'zod';
import { parsePath } from '../../cluster/api/custom/jsonpath.ts';
import type { JsonPath } from '../../cluster/api/custom/jsonpath.ts';
import type { Locate } from './file.ts';
import { collectManifests, manifestList } from './manifests.ts';
import type { Manifest } from './manifests.ts';
import { podTarget } from './pod-target.ts';
import { duration, labelSelector, positiveDuration } from './values.ts';

export type Step = StepAction & {
  /** Null: when the previous step has finished. */
  readonly atMs: number | null;
  /** The objects to apply, patch or delete. Empty for other actions. */
  readonly manifests: readonly Manifest[];
  readonly locate: Locate;
};

type StepAction =
  | { readonly action: 'apply' | 'patch' }
  | { readonly action: 'delete'; readonly timeoutMs: number }
  | { readonly action: 'wait'; readonly wait: Wait; readonly timeoutMs: number }
  | { readonly action: 'sleep'; readonly forMs: number }
  | { readonly action: 'kill' | 'crash'; readonly target: string };

export type Wait = z.output<typeof wait>;

/** What `kubectl wait --for` accepts. `text` is as the user wrote it. */
export type WaitGoal = { readonly text: string } & (
  | { readonly type: 'create' | 'delete' }
  | { readonly type: 'condition'; readonly condition: string; readonly status: string }
  | { readonly type: 'jsonpath'; readonly path: JsonPath; readonly value: string | null }
);

const notGoal = 'expected create, delete, condition=TYPE[=STATUS] or jsonpath={PATH}[=VALUE]';

const wait = z.strictObject({
  apiVersion: z.string(),
  kind: z.string(),
  namespace: z.string().default('default'),
  name: z.string().optional().describe('Without a name: all objects that match, and at least one.'),
  selector: labelSelector.optional(),
  for: z
    .string()
    .describe('As for kubectl wait: create, delete, condition=Ready or jsonpath={.status.phase}=Running.')
    .transform((text, context): WaitGoal => {
      const goal = parseWaitGoal(text);
      if (goal === null) context.addIssue({ code: 'custom', message: notGoal });
      return goal ?? z.NEVER;
    }),
});

const actions = ['apply', 'patch', 'delete', 'wait', 'kill', 'crash'] as const;

export const stepSchema = z
  .strictObject({
    at: duration.optional().describe('When the step begins. Without this, when the previous step has finished.'),
    apply: manifestList.min(1).optional().describe('Apply these manifests, server-side.'),
    patch: manifestList
      .min(1)
      .optional()
      .describe('Merge these partial objects into existing ones; null removes a field.'),
    delete: manifestList.min(1).optional().describe('Delete these objects, and wait until they are gone.'),
    wait: z
      .union(
        [
          wait,
          z
            .string()
            .transform((text): string | 0 => text)
            .pipe(positiveDuration),
        ],
        'expected a duration, or a mapping',
      )
      .optional()
      .describe('Wait for a condition, or for a time.'),
    kill: podTarget.optional().describe('Delete a pod with no grace period.'),
    crash: podTarget.optional().describe("Kill a pod's containers, which then restart."),
    timeout: positiveDuration
      .optional()
      .describe('How long a wait or a deletion may take. By default until the run ends.'),
  })
  .superRefine((given, context) => {
    const reject = (message: string): void => context.addIssue({ code: 'custom', message });
    if (actions.filter((name) => given[name] !== undefined).length !== 1)
      reject(`give exactly one of ${actions.join(', ')}`);
    else if (given.timeout !== undefined && given.delete === undefined && typeof given.wait !== 'object') {
      reject('"timeout" goes with "delete", or with a "wait" for a condition');
    }
  });

export function loadStep(given: z.output<typeof stepSchema>, baseDir: string, locate: Locate): Step {
  const common = { atMs: given.at ?? null, manifests: [], locate };
  const timeoutMs = given.timeout ?? Infinity;
  if (typeof given.wait === 'number') return { ...common, action: 'sleep', forMs: given.wait };
  if (given.wait !== undefined) return { ...common, action: 'wait', wait: given.wait, timeoutMs };
  if (given.kill !== undefined) return { ...common, action: 'kill', target: given.kill };
  if (given.crash !== undefined) return { ...common, action: 'crash', target: given.crash };
  const action = (['patch', 'delete'] as const).find((name) => given[name] !== undefined) ?? 'apply';
  const manifests = collectManifests(given[action] ?? [], baseDir, (path) => locate([action, ...path]));
  return action === 'delete' ? { ...common, action, manifests, timeoutMs } : { ...common, action, manifests };
}

export function parseWaitGoal(text: string): WaitGoal | null {
  if (text === 'create' || text === 'delete') return { text, type: text };
  const [, condition, status = 'True'] = /^condition=([^=\s]+)(?:=(\S+))?$/.exec(text) ?? [];
  if (condition !== undefined) return { text, type: 'condition', condition, status };
  // A shell would have removed the quotes of a line copied from kubectl.
  const [, , source, value = null] = /^jsonpath=(['"]?)\{(.+?)\}\1(?:=(.*))?$/.exec(text) ?? [];
  const path = source === undefined ? null : parsePath(source);
  return path === null ? null : { text, type: 'jsonpath', path, value: value?.replace(/^(['"])(.*)\1$/, '$2') ?? null };
}

/** For messages: `delete Backup orders`. */
export function describeStep(step: Step): string {
  if (step.action === 'sleep') return `wait ${step.forMs / 1000} s`;
  if ('target' in step) return `${step.action} ${step.target}`;
  if (step.action === 'wait') {
    const { kind, name, selector, for: goal } = step.wait;
    return `wait for ${goal.text} of ${[kind, name, selector].filter(Boolean).join(' ')}`;
  }
  const names = step.manifests.map(
    ({ object }) => `${object.kind} ${object.metadata.name ?? object.metadata.generateName}`,
  );
  return `${step.action} ${names.slice(0, 2).join(', ')}${names.length > 2 ? ` and ${names.length - 2} more` : ''}`;
}
