// The grace period of a stop, as Docker and containerd take it.

/** A century. The engines count nanoseconds in 64 bits, which wrap around after 292 years. */
const secondsMax = 100 * 365 * 86_400;

export const graceSecondsOf = (graceMs: number): number => Math.min(Math.ceil(graceMs / 1000), secondsMax);
