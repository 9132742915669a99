// Names that have left this module.

export type { Labels } from '../../../../../../runtime/engines/shared/labels.ts';
export { messageOf, statusOf } from '../../../../../../runtime/engines/shared/errors.ts';
export { podLabels, podOf } from '../../../../../../runtime/engines/shared/labels.ts';
export { label } from '../../../../../../runtime/engines/shared/labels.ts';
