// Collects the lines that real peers would log, from a simulated cluster.

import { logLineOf } from '../../runtime/peer/log-lines.ts';
import type { WorldOptions } from '../../sim/world/world.ts';

export function logLines(): { readonly lines: string[]; readonly options: WorldOptions } {
  const lines: string[] = [];
  const onNote: WorldOptions['onNote'] = ({ peer, area, what, fields }) => {
    const line = logLineOf(area, what, fields);
    if (line !== null) lines.push(`${peer}: ${line[1]}`);
  };
  return { lines, options: { onNote } };
}
