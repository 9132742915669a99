// Writes the names of one message, pointing to earlier names where they share an ending (RFC 1035, section 4.1.4).

/** A pointer has 14 bits for its offset. */
const offsetMax = 0x3fff;

/** Returns the bytes for a name that will stand at `offset`. Call it in the order of the message. */
export type NameWriter = (name: string, offset: number) => Buffer;

export function createNameWriter(): NameWriter {
  const offsets = new Map<string, number>();
  return (name, offset) => {
    const labels = name.split('.').filter((label) => label !== ''),
      parts: Buffer[] = [];
    for (const [index, label] of labels.entries()) {
      const ending = labels.slice(index).join('.').toLowerCase(),
        known = offsets.get(ending);
      if (known !== undefined) return Buffer.concat([...parts, Buffer.from([0xc0 | (known >> 8), known & 0xff])]);
      if (offset <= offsetMax) offsets.set(ending, offset);
      const bytes = Buffer.from(label);
      parts.push(Buffer.from([bytes.length]), bytes);
      offset += 1 + bytes.length;
    }
    return Buffer.concat([...parts, Buffer.from([0])]);
  };
}
