// Reads the ends of a project's deployments and rollbacks from its record.

import { objectKey } from '../../ids.ts';
import { releaseLimits } from '../../limits/releases.ts';
import { memoize } from '../../memoize.ts';
import { resources } from '../../objects/objects.ts';
import { isReleaseEvent } from '../../objects/records/projects/release-events.ts';
import type { ReleaseEvent } from '../../objects/records/projects/release-events.ts';
import { releaseListIn, releasesRecordName } from '../../objects/records/projects/releases.ts';
import type { KubeObject } from '../../objects/types.ts';
import { get } from '../query.ts';
import type { State } from '../state.ts';

/** Oldest first. */
export function releaseEventsOf(state: State, namespace: string): readonly ReleaseEvent[] {
  const record = get(state, objectKey(resources.configMaps, namespace, releasesRecordName));
  return record === null ? [] : eventsIn(record);
}

const eventsIn = memoize((record: KubeObject): readonly ReleaseEvent[] => {
  const events = releaseListIn(record)?.events;
  if (!Array.isArray(events)) return [];
  const isSound = (event: ReleaseEvent): boolean => isReleaseEvent(event) && Date.parse(event.at) >= 0;
  return events.slice(-releaseLimits.eventsMax).filter(isSound);
});
