// Splits the body of Docker's logs endpoint, requested with timestamps, into records.

/** A line, or a piece of up to 16 KiB of a longer one. All pieces of a line have the same timestamp. */
export interface LogRecord {
  /** 1 for stdout, 2 for stderr. */
  readonly stream: number;
  /** The timestamp, a space and the text. */
  readonly bytes: Buffer;
}

export const endsLine = ({ bytes }: LogRecord): boolean => bytes[bytes.length - 1] === 0x0a;

/** Yields the records that each chunk completes. */
export async function* parseLogRecords(body: AsyncIterable<Buffer>, tty: boolean): AsyncGenerator<LogRecord[]> {
  const takeRecord = tty ? takeUnframed : takeFrame;
  let rest: Buffer = Buffer.alloc(0);
  for await (const chunk of body) {
    rest = Buffer.concat([rest, chunk]);
    const records: LogRecord[] = [];
    for (let record = takeRecord(rest); record !== null; record = takeRecord(rest)) {
      records.push(record);
      rest = rest.subarray(record.bytes.length + (tty ? 0 : headerBytes));
    }
    yield records;
  }
  if (rest.length === 0) return;
  if (!tty) throw new Error("Docker's answer ends in the middle of a log record");
  yield [{ stream: 1, bytes: rest }];
}

/** The stream, three unused bytes and the length. */
const headerBytes = 8;
const engineErrorStream = 3;

function takeFrame(data: Buffer): LogRecord | null {
  const end = data.length < headerBytes ? Infinity : headerBytes + data.readUInt32BE(4);
  if (data.length < end) return null;
  const record = { stream: data.readUInt8(0), bytes: data.subarray(headerBytes, end) };
  if (record.stream === engineErrorStream) throw new Error(record.bytes.toString().trim());
  return record;
}

/** A terminal's log has no frames. A record ends at a newline, or where its timestamp is repeated. */
function takeUnframed(data: Buffer): LogRecord | null {
  const stampEnd = data.indexOf(0x20) + 1;
  if (stampEnd === 0) return null;
  const lineEnd = data.indexOf(0x0a, stampEnd) + 1;
  const repeat = data.subarray(0, lineEnd || data.length).indexOf(data.subarray(0, stampEnd), stampEnd);
  const end = repeat < 0 ? lineEnd : repeat;
  return end === 0 ? null : { stream: 1, bytes: data.subarray(0, end) };
}
