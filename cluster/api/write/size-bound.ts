// An upper bound on a value's size as JSON. It is far cheaper than encoding, and shows that most objects fit.

/** `\u0000` is the longest form of a character, and no number takes more than 25 bytes. */
const characterBytesMax = 6,
  scalarBytesMax = 25;

/** Infinity if the value is nested deeper than `levels`. */
export function jsonBytesBound(value: unknown, levels: number): number {
  if (typeof value === 'string') return 2 + value.length * characterBytesMax;
  if (typeof value !== 'object' || value === null) return scalarBytesMax;
  if (levels === 0) return Infinity;
  let bytes = 2;
  if (Array.isArray(value)) {
    for (const item of value) bytes += 1 + jsonBytesBound(item, levels - 1);
    return bytes;
  }
  const fields = value as Readonly<Record<string, unknown>>;
  for (const name in fields) bytes += 4 + name.length * characterBytesMax + jsonBytesBound(fields[name], levels - 1);
  return bytes;
}
