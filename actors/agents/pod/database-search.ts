// Looks for databases outside a container's volumes, just before a restart that would lose them. The pod's condition
// may be minutes old. As an actor that a state invokes.

import { fromCallback } from 'xstate';
import type { EventObject } from 'xstate';
import {
  databaseFileGlobs,
  scratchPathsIn,
  strayDatabasesAmong,
} from '../../../cluster/objects/records/projects/stray-databases.ts';
import type { ContainerInput } from './container-context.ts';
import { newest } from './context.ts';

/** `unsafe`: the search has found one, or has failed. */
export interface SearchEvent {
  readonly type: 'search.clear' | 'search.unsafe';
}

export const searchForDatabases = fromCallback<EventObject, ContainerInput>(({ input: { deps, name }, sendBack }) => {
  const { id = '', startedAtMs = 0 } = newest(deps.facts, name)?.fact ?? {};
  const isClear = (files: string): boolean =>
    strayDatabasesAmong(JSON.parse(files) as string[], scratchPathsIn(deps.facts.pod.metadata)).length === 0;
  // As in the pod's status, which the regular search goes by. A file's time may be coarser than the engine's.
  const sinceMs = startedAtMs - (startedAtMs % 1000);
  deps.call({ call: 'written-files', id, globs: databaseFileGlobs, sinceMs }, (result) => {
    if (result.ok && isClear(result.value)) return sendBack({ type: 'search.clear' });
    const why = result.ok
      ? 'it keeps a database outside its volumes'
      : `its files can't be searched for databases: ${result.failure.message}`;
    deps.event('Warning', 'NotRestarted', `Container ${name} fails its health check, but ${why}`, name);
    sendBack({ type: 'search.unsafe' });
  });
});
