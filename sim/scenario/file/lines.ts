// The lines that pods print, and how faults and expectations pick them out. Nothing here depends on the simulated world.

import { RE2JS } from 're2js';
import { z } from 'zod';
import { matchesRequirements, parseLabelSelector } from '../../../cluster/objects/selector.ts';
import { messageOf } from '../../../sdk/environment.ts';
import { parsePodTarget } from './pod-target.ts';
import { checkedString } from './values.ts';

export interface OutputLine {
  /** True seconds since the run began, whatever the node's clock shows. Negative during the set-up. */
  readonly at: number;
  readonly namespace: string;
  readonly pod: string;
  readonly container: string;
  readonly node: string;
  readonly text: string;
}

export interface LabelledLine extends OutputLine {
  /** Those of the pod. */
  readonly labels: Readonly<Record<string, string>>;
}

export type Printer = Pick<LabelledLine, 'namespace' | 'pod' | 'labels'>;

function regexError(source: string): string | null {
  try {
    RE2JS.compile(source);
    return null;
  } catch (error) {
    return messageOf(error);
  }
}

export const linePattern = z.union(
  [
    checkedString((text) => (/^[^\r\n]+$/.test(text) ? null : 'expected text within one line')),
    z.strictObject({ regex: checkedString(regexError).describe('In the syntax of RE2.') }),
  ],
  'expected text, or {regex: …}; put a number in quotes',
);

export type LinePattern = z.output<typeof linePattern>;

export const printingPods = checkedString((text) =>
  parsePodTarget(`pod ${text}`) === null ? 'expected NAME, NAMESPACE/NAME or LABEL=VALUE' : null,
).describe('Only the lines of this pod, or of the pods that match this selector.');

export const lineWait = z
  .strictObject({
    prints: linePattern.optional().describe('Wait for the next line with this text.'),
    printed: linePattern.optional().describe('Take the latest line with this text, and wait only if there is none.'),
    pod: printingPods.optional(),
  })
  .transform(({ prints, printed, pod }, context): LineWait => {
    const pattern = prints ?? printed;
    if (pattern !== undefined && (prints === undefined || printed === undefined))
      return { pattern, pod, looksBack: printed !== undefined };
    context.addIssue({ code: 'custom', message: 'give exactly one of prints, printed' });
    return z.NEVER;
  });

export interface LineWait {
  readonly pattern: LinePattern;
  readonly pod: string | undefined;
  /** Whether a line from before the wait counts. */
  readonly looksBack: boolean;
}

export function podMatcher(wanted: string | undefined): (printer: Printer) => boolean {
  const target = wanted === undefined ? null : parsePodTarget(`pod ${wanted}`);
  if (target === null) return () => true;
  if ('name' in target) return ({ namespace, pod }) => namespace === target.namespace && pod === target.name;
  const selector = parseLabelSelector(target.selector);
  return ({ namespace, labels }) =>
    namespace === target.namespace && selector.ok && matchesRequirements(selector.value, labels);
}

export function lineMatcher(pattern: LinePattern, pod: string | undefined): (line: LabelledLine) => boolean {
  const isFromPod = podMatcher(pod);
  if (typeof pattern === 'string') {
    const wanted = pattern.normalize();
    return (line) => line.text.normalize().includes(wanted) && isFromPod(line);
  }
  const regex = RE2JS.compile(pattern.regex);
  return (line) => isFromPod(line) && regex.matcher(line.text).find();
}

export const describePattern = (pattern: LinePattern): string =>
  typeof pattern === 'string' ? `"${pattern}"` : `/${pattern.regex}/`;
