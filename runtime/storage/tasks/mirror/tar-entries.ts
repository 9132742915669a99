// Splits and renames the entries that GNU tar writes for directories in the pax format: an extended header, its
// records, and the directory's own header. Libraries would decode names and attributes as text, and these are bytes.

const blockBytes = 512;
const nameField = { start: 0, end: 100 };
const sizeField = { start: 124, end: 135 };
const checksumField = { start: 148, end: 156 };
const typeOffset = 156;

/** Returns the entries by their names, which must be short. */
export function entriesOf(archive: Buffer): Map<string, Buffer> {
  const entries = new Map<string, Buffer>();
  let rest = archive;
  while (typeOf(rest) === 'x') {
    const headerOffset = blockBytes + padded(sizeOf(rest));
    const header = rest.subarray(headerOffset, headerOffset + blockBytes);
    if (header.length < blockBytes || typeOf(header) !== '5') break;
    const [name = ''] = header.toString('latin1', nameField.start, nameField.end).split('\0');
    entries.set(name, rest.subarray(0, headerOffset + blockBytes));
    rest = rest.subarray(headerOffset + blockBytes);
  }
  return entries;
}

/** Adds the record `path`, which overrides the name in the directory's header. */
export function renamed(entry: Buffer, path: Buffer): Buffer {
  const records = Buffer.concat([entry.subarray(blockBytes, blockBytes + sizeOf(entry)), pathRecord(path)]);
  const extended = Buffer.from(entry.subarray(0, blockBytes));
  extended.write(records.length.toString(8).padStart(sizeField.end - sizeField.start, '0'), sizeField.start);
  extended.fill(' ', checksumField.start, checksumField.end);
  const checksum = extended.reduce((sum, byte) => sum + byte, 0);
  extended.write(`${checksum.toString(8).padStart(6, '0')}\0`, checksumField.start);
  const padding = Buffer.alloc(padded(records.length) - records.length);
  return Buffer.concat([extended, records, padding, entry.subarray(-blockBytes)]);
}

/** A record begins with its length, which counts its own digits. */
function pathRecord(path: Buffer): Buffer {
  const restBytes = ' path=\n'.length + path.length;
  const digits = String(restBytes + String(restBytes).length).length;
  return Buffer.concat([Buffer.from(`${restBytes + digits} path=`), path, Buffer.from('\n')]);
}

const typeOf = (header: Buffer): string => header.toString('latin1', typeOffset, typeOffset + 1);
const sizeOf = (header: Buffer): number =>
  Number.parseInt(header.toString('latin1', sizeField.start, sizeField.end), 8);
const padded = (bytes: number): number => Math.ceil(bytes / blockBytes) * blockBytes;
