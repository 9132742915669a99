// Judges the operations on one register with the check of linearizability, and tells of those around a violation.

import type { Timed } from '../../world/check/api/linearizability.ts';
import { checkLinearizable } from '../file/linearizability.ts';
import { fromServer } from './history.ts';
import type { Anomaly, Exchange } from './history.ts';

/** A register that has never been written holds an empty string. A read that failed is left out. */
export interface RegisterCall extends Exchange {
  readonly kind: 'read' | 'write' | 'swap';
  readonly value: string;
  /** Only for a swap. */
  readonly from?: string | undefined;
}

const earlierCallsShown = 4;

/** `undecided` if the check had to give up. */
export function judgeRegister(key: string, calls: readonly RegisterCall[]): Anomaly | 'linearizable' | 'undecided' {
  const { linearizable, stuckAt } = checkLinearizable(calls.map(timedOf), '');
  if (linearizable !== false) return linearizable === null ? 'undecided' : 'linearizable';
  const culprit = calls[Number(stuckAt?.who)] ?? (calls.at(-1) as RegisterCall);
  const begun = calls.filter(({ calledMs }) => calledMs <= culprit.returnedMs);
  const earlier = begun.filter(({ returnedMs }) => returnedMs < culprit.calledMs);
  const lastWrite = earlier.findLast(({ kind, error }) => kind !== 'read' && error === undefined);
  const isSource = ({ kind, value }: RegisterCall): boolean =>
    kind !== 'read' && value === (culprit.from ?? culprit.value);
  const shown = begun.filter(
    (call) => !earlier.slice(0, -earlierCallsShown).includes(call) || call === lastWrite || isSource(call),
  );
  return {
    kind: 'register',
    summary: `no order of the calls on ${key} explains that ${describe(culprit)}`,
    sinceMs: Math.min(...shown.map(({ calledMs }) => calledMs)),
    atMs: culprit.returnedMs,
    story: shown.map((call) => ({
      atMs: call.returnedMs,
      text: `${describe(call)} (called ${Number((call.returnedMs - call.calledMs).toFixed(1))} ms earlier)`,
    })),
  };
}

/** `who` is its index. */
function timedOf({ kind, value, from = '', error, calledMs, returnedMs }: RegisterCall, index: number): Timed {
  const timing = { who: String(index), calledMs, returnedMs };
  const answer = error === undefined ? 'ok' : 'unknown';
  if (kind === 'read') return { ...timing, operation: { op: kind, value } };
  return { ...timing, operation: kind === 'write' ? { op: kind, value, answer } : { op: kind, from, value, answer } };
}

function describe(call: RegisterCall): string {
  const { kind, client, value, from, server, error } = call;
  if (kind === 'read') return `client ${client} reads ${value || 'nothing'}${fromServer(call)}`;
  const change = kind === 'write' ? `writes ${value}` : `swaps ${from} for ${value}`;
  const outcome = error === undefined ? '' : `, but gets an error: ${error}`;
  return `client ${client} ${change}${server === undefined ? '' : ` on ${server}`}${outcome}`;
}
