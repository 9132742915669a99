// Names that have left this module.

export { isInside as isSandboxProcess } from '../../../../../../runtime/engines/shared/container-process.ts';
