// A user's function that judges all that the pods of a run have printed.

import type { FaultResult } from './faults.ts';
import type { checkLinearizable } from './linearizability.ts';
import type { LabelledLine } from './lines.ts';

/** Gets every line, oldest first. Fails by throwing, or by returning false or a message. With `at`, the report shows the output at that time. */
export type OutputCheck = (
  lines: readonly LabelledLine[],
  run: {
    readonly faults: readonly FaultResult[];
    readonly durationSeconds: number;
    /** So that a project needn't install Shoal's package. */
    readonly checkLinearizable: typeof checkLinearizable;
  },
) => boolean | string | { readonly at: number; readonly message: string } | void;

export interface NamedOutputCheck {
  readonly name: string;
  readonly check: OutputCheck;
}
