// A fault's `aim`: the step of a program at which the fault strikes.

import { z } from 'zod';
import { crashPointKinds } from '../../world/pods.ts';

const aimPoints = [...crashPointKinds, 'after line', 'before reply', 'after reply'] as const;

/** These are moments of a client: its server has just sent a reply, or that has just arrived. */
export const isAtReply = (point: string): boolean => point === 'before reply' || point === 'after reply';

const aimAtPoint = z
  .strictObject({
    point: z.enum(aimPoints),
    file: z
      .string()
      .regex(/^[/*]/, 'must begin with / or *')
      .optional()
      .describe('Its path, before any rename. A * matches any text.'),
    line: z.string().optional().describe('For "after line": its beginning, with a * for each word that has a digit.'),
    request: z
      .string()
      .optional()
      .describe('For a reply: the first words of the request, without any that has a digit.'),
    previous: z.string().optional().describe("Only if this was the pod's step before, as a search has saved it."),
    unsynced: z.array(z.string()).optional().describe('Only while just these files have unsynced writes.'),
    within: z.int().min(1).max(60).optional().describe('Wait up to this many seconds instead of one.'),
    skip: z.int().min(0).optional().describe('Let the program pass the point this many times first.'),
  })
  .refine(({ point, file }) => point !== 'after answer' || file === undefined, 'an answer has no "file"')
  .refine(({ point, file }) => point !== 'after line' || file === undefined, 'a line has no "file"')
  .refine(({ point, line }) => point === 'after line' || line === undefined, '"line" goes with "after line"')
  .refine(({ point, file }) => !isAtReply(point) || file === undefined, 'a reply has no "file"')
  .refine(
    ({ point, request }) => isAtReply(point) || request === undefined,
    '"request" goes with "before reply" or "after reply"',
  );

export const faultAim = z
  .union(
    [z.literal('none'), aimAtPoint],
    `expected "none" or {point, file, skip}, with one of the points ${aimPoints.join(', ')}`,
  )
  .describe('Wait up to 1 s for this step of a program. With "none", strike on time. By default the seed decides.');

export type Aim = z.output<typeof aimAtPoint>;

/** A crash point that a run has passed. */
export interface PassedPoint {
  /** As `namespace/name`. */
  readonly pod: string;
  readonly node: string;
  readonly aim: Aim;
  /** The times of its first, second, fourth, eighth… passing, rounded down. */
  readonly at: readonly number[];
}

const phrases: Readonly<Record<Aim['point'], string>> = {
  'after create': 'just after the creation of',
  'during write': 'in the middle of a write to',
  'after write': 'just after a write to',
  'after truncate': 'just after the truncation of',
  'after rename': 'just after the rename of',
  'after link': 'just after a link to',
  'after remove': 'just after the removal of',
  'before sync': 'just before a sync of',
  'after answer': 'just after an answer that left changes unsynced',
  'after line': 'just after the line',
  'before reply': 'just before it got the reply to',
  'after reply': 'just as it got the reply to',
};

export function describeAim({ point, file = 'a file', line = '…', request }: Aim): string {
  if (isAtReply(point)) return `${phrases[point]} ${request ? `"${request}"` : 'a request'}`;
  if (point === 'after answer') return phrases[point];
  return `${phrases[point]} ${point === 'after line' ? `"${line}"` : file}`;
}
