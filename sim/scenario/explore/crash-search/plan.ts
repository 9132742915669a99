// Chooses the states of a course, and the order in which a search tries them.

import { listStates } from '../../../programs/recording/listing.ts';
import type { ListedState, Listing, Span } from '../../../programs/recording/listing.ts';
import { changeOf, isLayer } from '../../../programs/recording/operations.ts';
import type { Restart } from '../../../programs/recording/states.ts';
import { urgencies } from '../../../programs/recording/urgency.ts';
import type { PathPatterns } from '../../../programs/kernel/path-patterns.ts';
import type { Coverage } from '../../file/crash-guarantees.ts';
import type { Course } from '../../runner/crash-trial/course.ts';
import { startsAtBoot } from '../../runner/crash-trial/restarts.ts';

export interface Plan extends Listing {
  readonly kinds: number;
  /** A pass needs so many of the first states. It exceeds their number if all are wanted, but are too many to list. */
  readonly wanted: number;
}

/** While both are left, so many failovers come before each restart on Docker. */
const failoversPerDockerRestart = 3;

export function planStates(course: Course, patterns: PathPatterns, seed: number, coverage: Coverage): Plan {
  const list = (restart: Restart): Listing =>
    listStates(course.operations, spansOf(course), patterns, seed, {
      restart,
      reads: course.reads,
      isWhole: coverage === 'all',
    });
  const failovers = list('failover');
  const listing = failovers.total > 0 && differsOnDocker(course) ? merged(failovers, list('boot')) : failovers;
  const kinds = new Set<string>();
  let untilLastKind = 0;
  for (const [index, { kind }] of listing.states.entries()) {
    if (!kinds.has(kind)) untilLastKind = index + 1;
    kinds.add(kind);
  }
  const wanted = { minimum: listing.minimum, kinds: Math.max(listing.minimum, untilLastKind), all: listing.total };
  return { ...listing, kinds: kinds.size, wanted: wanted[coverage] };
}

function merged(failovers: Listing, onDocker: Listing): Listing {
  const needed = [failovers, onDocker].flatMap(({ states, minimum }) => states.slice(0, minimum));
  const placeOf = ({ urgency }: ListedState): number => urgencies.indexOf(urgency);
  const others = [
    ...failovers.states.slice(failovers.minimum).map((state, index) => ({ state, place: index })),
    ...onDocker.states
      .slice(onDocker.minimum)
      .map((state, index) => ({ state, place: index * failoversPerDockerRestart })),
  ];
  const states = [
    ...needed.sort((a, b) => placeOf(a) - placeOf(b)),
    ...others.sort((a, b) => a.place - b.place).map(({ state }) => state),
  ];
  return { total: failovers.total + onDocker.total, minimum: needed.length, states };
}

export const spansOf = ({ phases }: Course): Span[] =>
  phases.map(({ from, to, kind, isSpared }) => ({
    from,
    to: isSpared ? from : to,
    group: kind === 'step' ? 'use' : kind,
  }));

/** Whether a program changes its container's own files, or Docker would start a service before its dependencies. */
export function differsOnDocker({ subject, operations, phases }: Course): boolean {
  if (!subject.recordsLayers) return false;
  if (operations.some((each) => isLayer(each.volume) && changeOf(each) !== undefined)) return true;
  const pods = phases.flatMap(({ project }) => project.pods);
  return pods.some((pod) => startsAtBoot(pod) && pod.needs.length + pod.follows.length > 0);
}
