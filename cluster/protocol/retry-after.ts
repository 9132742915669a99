// Reads HTTP's Retry-After header.

/**
 * The pause that a Retry-After header asks for. The header holds seconds or a date, and anything else asks for no
 * pause.
 */
export function retryAfterMs(header: string, nowWallMs: number, msMax: number): number {
  const ms = /^\d+(\.\d+)?$/.test(header)
    ? Number(header) * 1_000
    : header.endsWith(' GMT')
      ? Date.parse(header) - nowWallMs
      : 0;
  return ms > 0 ? Math.min(ms, msMax) : 0;
}
