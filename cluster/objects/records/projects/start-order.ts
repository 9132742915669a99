// Annotations by which `shoal deploy --print --nodes` tells a scenario how to start a project. The cluster ignores them.

import { shoalKey } from '../../keys.ts';

/** The workloads that must be available or complete first, as `KIND/NAME,…` in the same namespace. */
export const needsAnnotation = shoalKey('start-after-ready');

/** The workloads that only have to have started, in the same form. */
export const followsAnnotation = shoalKey('start-after');

/** With "true", a Job that fills new volumes with an image's files. It is deleted when it has completed. */
export const seedAnnotation = shoalKey('seeds-volumes');
