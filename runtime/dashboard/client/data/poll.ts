// Keeps data fresh by polling. Each request stands alone, so any peer can answer the next one.

import { useEffect, useState } from 'preact/hooks';
import { dashboardLimits } from '../../../../cluster/limits/dashboard.ts';
import { RequestError } from './api.ts';

export interface Polled<T> {
  /** The last good answer. It outlasts an outage, but not a refusal. */
  readonly data: T | null;
  readonly error: RequestError | null;
}

/** Calls `load` while the tab is visible, and starts over when `key` changes. A null key turns it off. */
export function usePoll<T>(
  key: string | null,
  load: (key: string, previous: T | null) => Promise<T>,
  everyMs: number = dashboardLimits.refreshMs,
): Polled<T> {
  const [state, setState] = useState<Polled<T> & { key: string | null }>({ key, data: null, error: null });
  useEffect(() => {
    let data: T | null = null;
    let isStopped = false;
    async function refresh(): Promise<void> {
      if (isStopped || key === null) return;
      if (!document.hidden) {
        let error: RequestError | null = null;
        try {
          data = await load(key, data);
        } catch (thrown) {
          error = thrown instanceof RequestError ? thrown : new RequestError(0, '', String(thrown));
          if ([401, 403, 404].includes(error.status)) data = null;
        }
        if (!isStopped) setState({ key, data, error });
      }
      setTimeout(refresh, document.hidden ? dashboardLimits.refreshMs : everyMs);
    }
    void refresh();
    return () => {
      isStopped = true;
    };
  }, [key]);
  return state.key === key ? state : { data: null, error: null };
}
