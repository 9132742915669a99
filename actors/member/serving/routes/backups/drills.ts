// The routes of drills (protocol/drills.ts): they set the interval, hand each due drill to one member, and record results.

import { drillLimits } from '../../../../../cluster/limits/drills.ts';
import { drillRecordKey, drillRecords } from '../../../../../cluster/objects/records/backups/drill-record.ts';
import type { DrillRecord, DrillReport } from '../../../../../cluster/objects/records/backups/drill-record.ts';
import { textAt } from '../../../../../cluster/objects/fields.ts';
import { createOp, newborn, updateOp } from '../../../../../cluster/objects/objects.ts';
import type { Birth } from '../../../../../cluster/objects/objects.ts';
import {
  count,
  flag,
  having,
  listOf,
  oneOf,
  optional,
  orNull,
  text,
} from '../../../../../cluster/objects/values/shape.ts';
import { drillPath } from '../../../../../cluster/protocol/drills.ts';
import type { DrillChange } from '../../../../../cluster/protocol/drills.ts';
import { failure } from '../../../../../cluster/protocol/status.ts';
import { plannedClaims } from '../../../../../cluster/state/backups/backup-claims.ts';
import { get } from '../../../../../cluster/state/query.ts';
import type { State } from '../../../../../cluster/state/state.ts';
import { drillsOf, mayStartDrill } from '../../../status/backups/drill-status.ts';
import type { Drills } from '../../../status/backups/drill-status.ts';
import { administrators } from '../callers.ts';
import { json } from '../decisions.ts';
import type { Decision } from '../decisions.ts';
import { deciding } from '../route.ts';
import type { Route } from '../route.ts';

export const drillRoutes: readonly Route[] = [
  {
    method: 'PATCH',
    path: drillPath,
    callers: administrators,
    summary: 'Sets the time between drills, or asks for one now.',
    handle: onDrills((_, drills, body) => change(drills, body)),
  },
  {
    method: 'POST',
    path: `${drillPath}/runs`,
    callers: administrators,
    summary: 'Hands a due drill to `node`, unless another member is running it.',
    handle: onDrills((state, drills, body, birth) => start(state, drills, textAt(body, 'node'), birth)),
  },
  {
    method: 'POST',
    path: `${drillPath}/results`,
    callers: administrators,
    summary: "Records a drill's result.",
    handle: onDrills((state, drills, body, birth) => finish(state, drills, body, birth.nowWallMs)),
  },
];

type Update = (state: State, drills: Drills, body: unknown, birth: Birth) => Drills | Decision;

function onDrills(update: Update): Route['handle'] {
  return deciding((state, { body, birth }) => decide(state, update, body, birth()));
}

function decide(state: State, update: Update, body: unknown, birth: Birth): Decision {
  const drills = drillsOf(state);
  if (drills === null) return conflict('a drill needs a schedule with a repository; see `shoal backup schedule`');
  const next = update(state, drills, body, birth);
  if ('response' in next) return next;
  const record = get<DrillRecord>(state, drillRecordKey);
  const op =
    record === null
      ? createOp(
          drillRecords,
          newborn({ apiVersion: 'shoal.dev/v1', kind: 'Drills', metadata: { name: 'cluster' }, ...next }, birth),
        )
      : updateOp(drillRecords, record, { ...record, ...next });
  return { ops: [op], response: json(next.run ?? {}) };
}

const isChange = (value: unknown): value is DrillChange =>
  having({ intervalMs: optional(orNull(count)), now: optional(flag) })(value);

function change(drills: Drills, body: unknown): Drills | Decision {
  if (!isChange(body)) return refusal('the body is not a change to the drills');
  const { intervalMs = drills.intervalMs, now } = body;
  if (intervalMs !== null && (intervalMs < drillLimits.intervalMsMin || intervalMs > drillLimits.intervalMsMax))
    return refusal('the time between drills must be from a minute to a year');
  return { ...drills, intervalMs, isRequested: drills.isRequested || now === true };
}

/** A lost drill is repeated only once, so that one which kills its peer can't kill one after the other. */
function start(state: State, drills: Drills, node: string, { uid, nowWallMs }: Birth): Drills | Decision {
  if (!mayStartDrill(state, node, nowWallMs)) return conflict('no drill is due, or another member is running it');
  const { run } = drills;
  if (run?.isRepeat === true)
    return withResult(
      state,
      drills,
      { backup: '', failure: 'its peer stopped meanwhile, twice', parts: [] },
      nowWallMs,
    );
  return { ...drills, isRequested: false, run: { id: uid, node, startedAtMs: nowWallMs, isRepeat: run !== null } };
}

const isReport = (value: unknown): value is DrillReport =>
  having({
    backup: text,
    failure: text,
    parts: listOf(having({ name: text, outcome: oneOf('restored', 'unchecked', 'untried', 'failed'), message: text })),
  })(value);

function finish(state: State, drills: Drills, body: unknown, nowMs: number): Drills | Decision {
  if (!isReport(body)) return refusal('the body is not the result of a drill');
  return drills.run?.id === textAt(body, 'id')
    ? withResult(state, drills, body, nowMs)
    : conflict('that drill is over');
}

function withResult(state: State, drills: Drills, report: DrillReport, nowMs: number): Drills {
  const { id = '', node = '', startedAtMs = nowMs } = drills.run ?? {};
  const cut = (words: string): string => words.slice(0, drillLimits.messageCharsMax).toWellFormed();
  const restored = new Set(
    report.parts.filter(({ outcome }) => outcome === 'restored' || outcome === 'unchecked').map(({ name }) => name),
  );
  const times = plannedClaims(state).flatMap(({ claim }) => {
    const atMs = restored.has(claim) ? nowMs : drills.restoredAtMs[claim];
    return atMs === undefined ? [] : [[claim, atMs] as const];
  });
  // The worst come first, so that they are never cut off.
  const rank = ['failed', 'untried', 'unchecked', 'restored'];
  const parts = report.parts
    .toSorted((a, b) => rank.indexOf(a.outcome) - rank.indexOf(b.outcome))
    .slice(0, drillLimits.partsMax)
    .map(({ name, outcome, message }) => ({ name: cut(name), outcome, message: cut(message) }));
  const last = {
    id,
    node,
    startedAtMs,
    finishedAtMs: nowMs,
    backup: cut(report.backup),
    failure: cut(report.failure),
    parts,
  };
  return { ...drills, run: null, last, restoredAtMs: Object.fromEntries(times) };
}

const conflict = (message: string): Decision => ({ response: failure(409, 'Conflict', message) });
const refusal = (message: string): Decision => ({ response: failure(400, 'BadRequest', message) });
