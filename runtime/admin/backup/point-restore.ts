// Steps shared by the commands that go back to a restore point: describing it, asking for confirmation, and saving the
// current data so that the restore can be undone.

import { messageOf } from '../../../cluster/error-message.ts';
import { pointLimits } from '../../../cluster/limits/restore-points.ts';
import { gapMsOf, isCopying, timeOfPoint } from '../../../cluster/objects/records/backups/restore-points.ts';
import { mebibytes } from '../../../cluster/objects/values/amounts.ts';
import { humanDuration } from '../../../cluster/objects/values/time.ts';
import type { PointSummary } from '../../../cluster/protocol/restore-points.ts';
import { gapText } from './gaps.ts';
import { takePoint } from './points.ts';
import type { PointScope } from './points.ts';
import { computer } from '../../client/computer.ts';
import { table } from '../../client/table.ts';
import { agreed } from '../../client/ask.ts';

/** Describes what going back to the restore point would do to `claims`, the project's current claims. */
export function describePoint(point: PointSummary, claims: readonly string[], only?: readonly string[]): string {
  const { name, lacking, message } = point;
  const whyLacking = (claim: string): string =>
    lacking.find((each) => each.claim === claim)?.reason ?? 'it was not part of the project then';
  const present = point.claims.filter((claim) => claims.includes(claim));
  const restored = present.filter((claim) => only?.includes(claim) ?? true);
  const leftOut = present.filter((claim) => !restored.includes(claim));
  const deleted = point.claims.filter((claim) => !claims.includes(claim));
  const untouched = claims.filter((claim) => !point.claims.includes(claim));
  const gapMs = restored.length > 1 ? gapMsOf(point) : 0;
  return [
    `The restore point ${name} is ${ageOf(point)} old, from ${timeOfPoint(point)}.`,
    ...restored.map((claim) => `  ${claim} goes back, without what was written since`),
    ...leftOut.map((claim) => `  ${claim} keeps its present data, because --only leaves it out`),
    ...untouched.map((claim) => `  ${claim} keeps its present data. The point lacks it, because ${whyLacking(claim)}`),
    ...deleted.map((claim) => `  ${claim} no longer exists, and is not restored`),
    ...(gapMs === 0 ? [] : [`Its volumes ${gapText({ gapMs, cause: point.gapCause })}.`]),
    ...(message === '' ? [] : [`When it was taken: ${message}.`]),
    `The replaced volumes of the last ${pointLimits.keptRestoresMax} restores are kept, for ${humanDuration(pointLimits.ageMsMax)}.`,
  ].join('\n');
}

export function describePoints(namespace: string, points: readonly PointSummary[]): string {
  if (points.length === 0) return `${namespace} has no restore points.`;
  const rows = points.map((point) => [
    point.name,
    timeOfPoint(point),
    ageOf(point),
    `a ${point.reason}`,
    point.claims.join(),
    mebibytes(point.bytes),
    stateOf(point),
  ]);
  return [
    table(['POINT', 'TIME', 'AGE', 'BEFORE', 'VOLUMES', 'SIZE', 'STATE'], rows),
    `To restore only the data of one, run \`shoal restore --namespace ${namespace} --before TIME\`.`,
  ].join('\n');
}

function stateOf({ phase, message, parts }: PointSummary): string {
  if (phase === 'failed') return `failed: ${message}`;
  const nodes = new Set(parts.flatMap(({ snapshot }) => snapshot?.copy?.node ?? []));
  return nodes.size === 0 ? phase : `${phase} on ${[...nodes].join()}`;
}

export async function confirmRestore(namespace: string, { yes }: { readonly yes?: boolean }): Promise<void> {
  if (yes !== true) await agreed(namespace, `The data of ${namespace} will be set back to that. `);
}

/**
 * Takes a restore point of the data that a restore is about to replace. The services may be stopped, so it waits only
 * until the point's instant is fixed. A failure causes only a warning, because the replaced volumes are kept too.
 */
export async function takeUndoPoint(
  scope: PointScope,
  claims: readonly string[],
  keep?: string,
): Promise<string | undefined> {
  try {
    const request = { reason: 'rollback', claims, keep } as const;
    const options = { needsOnlyInstant: true, totalMsMax: Infinity };
    const point = await takePoint(scope, request, pointLimits.delayMsMax, options);
    const rest = isCopying(point) ? ' It is copied in the background.' : '';
    computer().console.log(`Took the restore point ${point.name} of the present data.${rest}`);
    return point.name;
  } catch (error) {
    computer().console.error(
      `warning: only the replaced volumes will have the present data, because no restore point was taken: ${messageOf(error)}. See \`shoal status\``,
    );
    return undefined;
  }
}

const ageOf = ({ capturedAtMs, takenAtMs }: PointSummary): string =>
  humanDuration(Math.max(0, computer().wallMs() - (capturedAtMs ?? takenAtMs)));
