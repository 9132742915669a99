// A long answer is encoded while it is sent, after its status has gone out. A throw can then only break its connection.

import { CutShort } from '../../../cluster/protocol/cut-short.ts';
import type { Slices } from '../../../cluster/protocol/request.ts';
import type { Core } from '../../core/core.ts';
import { contain } from '../../core/supervisor.ts';

export function* cutShortOnFailure<Slice>(core: Core, slices: Slices<Slice>): Slices<Slice> {
  try {
    yield* slices;
  } catch (error) {
    contain(core, { name: 'api', key: 'a list' }, error);
    throw new CutShort();
  }
}
