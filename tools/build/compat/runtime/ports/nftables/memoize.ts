// Merged into the core's memoize.

export { memoize } from '../../../../../../cluster/memoize.ts';
