// Limits of answers in protobuf.

export const protobufLimits = {
  /** Bytes of a list as JSON. It is held in memory and parsed in one turn; a page of 500 pods is a tenth of this. */
  listBytesMax: 32 * 1024 * 1024,
  /** Items written before other requests get a turn: a few milliseconds' worth. */
  itemsPerTurn: 50,
} as const;
