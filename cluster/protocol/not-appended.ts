// Why a leader didn't append a command.

/**
 * Positions are the numbers on the wire: add at the end only.
 * - `Retry`: it doesn't lead, or can't take the command yet. The others are final.
 * - `StateFull`: no room is left for this kind of write.
 * - `ShareUsed`: the state is full, and the writer or the namespace has had its share of the reserve.
 */
export const notAppendedCodes = ['Retry', 'StateFull', 'ShareUsed'] as const;

export type NotAppendedCode = (typeof notAppendedCodes)[number];

export interface NoRoom {
  readonly code: Exclude<NotAppendedCode, 'Retry'>;
  readonly message: string;
}
