// Names that have left this module.

export { firstBytes, logBytesMax, logLinesMax } from '../../../../../../runtime/engines/shared/termination-message.ts';
