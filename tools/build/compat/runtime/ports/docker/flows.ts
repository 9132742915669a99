// Names that have left this module.

export { isInside } from '../../../../../../runtime/engines/shared/container-process.ts';
