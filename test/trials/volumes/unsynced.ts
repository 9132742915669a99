// Which files of a program that doesn't sync must be whole after a fault.

/** When the client sent a write, and when it was acknowledged. */
export interface Write {
  readonly startMs: number;
  readonly endMs: number;
}

/** A replicated volume may lose what was written in this time before a fault. */
export const unsyncedMsMax = 2_000;

/** That bound holds only while a volume keeps up, so tests that run beside others allow this instead. */
export const unsyncedMsMaxUnderLoad = 8_000;

export const mustSurvive = (write: Write, faultsMs: readonly number[], unsyncedMs: number): boolean =>
  faultsMs.every((faultMs) => write.endMs <= faultMs - unsyncedMs || write.startMs > faultMs);
