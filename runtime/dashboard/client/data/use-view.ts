// Keeps the view of a namespace fresh, and falls back on the last one that is known.

import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import { dashboardLimits } from '../../../../cluster/limits/dashboard.ts';
import type { RequestError } from './api.ts';
import { covers, judged } from './health.ts';
import { usePoll } from './poll.ts';
import { loadAnswer } from './view.ts';
import type { Answer, View } from './view.ts';

export function useView(namespace: string): { view: View | null; error: RequestError | null; ageMs: number } {
  const { data, error } = usePoll(namespace, loadAnswer);
  // While another namespace loads, the last answer keeps the page, and with it the focus, in place.
  const last = useRef<Answer | null>(null);
  const lastOfAll = useRef<Answer | null>(null);
  if (data !== null || error?.status === 401) last.current = data;
  if (last.current === null || covers(last.current, '')) lastOfAll.current = last.current;

  const isLate = useAge(last.current) > dashboardLimits.staleMs;
  const isLost = error !== null || isLate;
  const isOfAnother = last.current !== null && !covers(last.current, namespace);
  const answer = isLost && isOfAnother ? (lastOfAll.current ?? last.current) : last.current;
  const view = useMemo(() => answer && judged(answer, isLost), [answer, isLost]);
  return { view, error, ageMs: Date.now() - (answer?.receivedMs ?? Date.now()) };
}

/** A request that hangs reports no error for a long time, so the age of the answer is watched too. */
function useAge(answer: Answer | null): number {
  const [nowMs, setNow] = useState(0);
  useEffect(() => {
    const timer = setInterval(() => document.hidden || setNow(Date.now()), 2 * dashboardLimits.refreshMs);
    return () => clearInterval(timer);
  }, [answer]);
  return nowMs - (answer?.receivedMs ?? nowMs);
}
