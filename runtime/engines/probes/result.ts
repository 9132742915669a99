// Results of probes.

import type { ProbeResult } from '../../../cluster/ports/probes.ts';

export const success: ProbeResult = { outcome: 'success', message: '' };

export const failure = (message: string): ProbeResult => ({ outcome: 'failure', message });

/** Counts neither way, and is reported as "probe errored". */
export const errored = (message: string): ProbeResult => ({ outcome: 'unknown', message });
