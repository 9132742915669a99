// Names that have left this module.

export { ConfigProblem, verifyNonRoot } from '../../../../../../runtime/engines/shared/non-root.ts';
