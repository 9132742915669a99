// How the planner's moves are noted on the two pods, so that a new leader can finish them.

import { shoalKey } from '../keys.ts';
import type { Pod } from '../types.ts';

/** On the old pod: the node of the new one. It is empty on a spare that gives way. */
export const movingToAnnotation = shoalKey('moving-to');

/** On the new pod: the name of the old one. */
export const successorAnnotation = shoalKey('successor-of');

export const destinationOf = ({ metadata }: Pod): string | undefined => metadata.annotations?.[movingToAnnotation];

export const predecessorOf = ({ metadata }: Pod): string | undefined => metadata.annotations?.[successorAnnotation];
