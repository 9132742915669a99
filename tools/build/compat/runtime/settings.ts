// Names that have left this module.

export { containerdPrefix, usesContainerd } from '../../../../runtime/engines/choice.ts';
export type { RuntimeChoice } from '../../../../runtime/engines/choice.ts';
export { defaultDir } from '../../../../runtime/host/default-dir.ts';
