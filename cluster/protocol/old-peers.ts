// Peers of earlier releases say some things only in a message. This is the one file that matches those sentences, and
// each function prefers the field that newer peers send, if there is one.

import { conditionOf } from '../objects/conditions.ts';
import { headlines, nodeChecks, stoppingReason } from '../objects/records/nodes/node-checks.ts';
import type { NodeCheck } from '../objects/records/nodes/node-checks.ts';
import type { Comparison } from '../objects/records/volumes/replicated-volume.ts';
import type { Node, StatusCause } from '../objects/types.ts';
import { nodeIsNeeded, noNodeForCopy } from './dependencies.ts';
import { stateIsFull } from './not-appended.ts';
import type { NotAppendedCode } from './not-appended.ts';

/**
 * The checks that a heartbeat or a Ready condition names. Current peers use this form too, since older ones drop a
 * heartbeat that has a field they don't know.
 */
export function checksIn(reason: string): readonly NodeCheck[] {
  return reason === '' ? [] : nodeChecks.filter((check) => reason.includes(`${headlines[check]}: `));
}

export function failedChecksOf(node: Node): readonly NodeCheck[] {
  const ready = conditionOf(node.status?.conditions, 'Ready');
  return ready?.status === 'False' ? checksIn(ready.message ?? '') : [];
}

/** Whether a heartbeat says that its peer is about to stop. For the same reason, this has no field either. */
export const isStopping = ({ reason }: { readonly reason: string }): boolean => reason === stoppingReason;

/** Why a leader didn't append a command. It sends no code before feature level 5. */
export function codeOf(refusal: { readonly code?: NotAppendedCode; readonly reason: string }): NotAppendedCode {
  return refusal.code ?? (refusal.reason.startsWith(stateIsFull) ? 'StateFull' : 'Retry');
}

/** Whether retrying a refused eviction is pointless. Peers before 0.7.0 send no cause. */
export function isHopelessEviction(refusal: {
  readonly message: string;
  readonly details?: { readonly causes?: readonly Partial<StatusCause>[] | undefined } | undefined;
}): boolean {
  const { details, message } = refusal;
  return details?.causes?.some(({ reason }) => reason === noNodeForCopy) ?? message.includes('can never finish');
}

/** Why an eviction was refused, without the advice for kubectl. Peers before 0.11.0 send no such cause, and no budget does. */
export function evictionObstacle(refusal: {
  readonly message: string;
  readonly details?: { readonly causes?: readonly Partial<StatusCause>[] | undefined } | undefined;
}): string {
  const cause = refusal.details?.causes?.find(({ reason }) => reason === nodeIsNeeded);
  return cause?.message ?? refusal.message.replace(/^Cannot evict pod:? (as )?| To drain anyway.*/g, '');
}

/** The cause and the fix of a broken path. Peers before 0.11.0 send only the message, whose first sentence is the cause. */
export function partsOfProblem(problem: {
  readonly message: string;
  readonly parts?: { readonly cause: string; readonly fix: string };
}): { readonly cause: string; readonly fix: string } {
  if (problem.parts !== undefined) return problem.parts;
  const [cause = '', ...fix] = problem.message.split('. ');
  return { cause, fix: fix.join('. ') };
}

/** Whether a problem concerns the node. Early releases set no `subject`, but began the message with the node's name. */
export function isAboutNode(
  { subject, message }: { subject?: string | undefined; message: string },
  node: string,
): boolean {
  return subject === undefined ? message.startsWith(`${node} `) : subject === `node/${node}`;
}

/** Whether a comparison failed because of this node's copy. Peers before 0.8.0 set no `blamedNode`. */
export function blamesNode({ blamedNode, message }: Comparison, node: string): boolean {
  return blamedNode === undefined ? message.startsWith(`${node}: `) : blamedNode === node;
}

/** Whether a copy failed because its port doesn't answer. Peers before 0.8.0 set no `isUnreachable`. */
export function isPortUnreachable(fault: { readonly message: string; readonly isUnreachable?: boolean }): boolean {
  return fault.isUnreachable ?? fault.message.includes(' at TCP ');
}

/** Whether a task failed because its node has no restic. Nodes set no `lacksRestic` before feature level 8. */
export function lacksRestic(task: { readonly message: string; readonly lacksRestic?: boolean }): boolean {
  return task.lacksRestic ?? task.message.endsWith('restic is not installed; install the package restic');
}

/** Whether a 404 means that the peer lacks the image store's routes, as before 0.3.0. */
export const lacksImageStore = (message: string): boolean => message.includes('could not find the requested resource');

/** Before 0.8.0, `shoal restore` printed this advice even when `shoal add` ran it. */
export const isRestoreAdvice = (line: string): boolean => line.startsWith('Run it with `shoal start`');
