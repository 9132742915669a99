// Decodes queries and encodes responses, on top of dns-packet.

import packet from 'dns-packet';
import type { Answer, DecodedPacket, OptAnswer, Question } from 'dns-packet';
import { dnsLimits } from '../../../cluster/limits/dns.ts';

/** One of dns-packet's codecs for a part of a message. `bytes` is the length of what it decoded last. */
interface PartCodec<T> {
  readonly decode: ((message: Buffer, offset: number) => T) & { readonly bytes: number };
  encode(part: T): Buffer;
}

/** dns-packet exports these, but its type declarations omit them. */
const parts = packet as unknown as { name: PartCodec<string>; answer: PartCodec<Answer> };

export type Transport = 'udp' | 'tcp';

export const codes = { NOERROR: 0, FORMERR: 1, SERVFAIL: 2, NXDOMAIN: 3, NOTIMP: 4, REFUSED: 5 } as const;

const headerBytes = 12;
const responseFlag = 0x8000,
  opcodeMask = 0x7800,
  codeMask = 0x000f;
/** A record's type, class, TTL and length, between its name and its data. */
const recordFieldsBytes = 10;

export interface Query {
  readonly message: Buffer;
  readonly question: Question;
  readonly transport: Transport;
  readonly edns: boolean;
  /** The largest response that the client accepts. */
  readonly bytesMax: number;
}

export interface Response {
  readonly code: number;
  readonly authoritative?: boolean;
  readonly answers?: readonly Answer[];
  readonly authorities?: readonly Answer[];
  readonly additionals?: readonly Answer[];
}

export const ednsRecord: OptAnswer = {
  type: 'OPT',
  name: '.',
  udpPayloadSize: dnsLimits.udpBytesMax,
  extendedRcode: 0,
  ednsVersion: 0,
  flags: 0,
  flag_do: false,
  options: [],
};

const flagsOf = (message: Buffer): number => message.readUInt16BE(2);
export const codeOf = (message: Buffer): number => flagsOf(message) & codeMask;
export const isTruncated = (message: Buffer): boolean => (flagsOf(message) & packet.TRUNCATED_RESPONSE) !== 0;

export function decodeMessage(message: Buffer): DecodedPacket | null {
  try {
    return packet.decode(message);
  } catch {
    return null;
  }
}

/** A valid query, or the error to send back. Fragments and responses get no reply, so that no loop can start. */
export function decodeQuery(message: Buffer, transport: Transport): Query | { readonly rejection: Buffer | null } {
  if (message.length < headerBytes || (flagsOf(message) & responseFlag) !== 0) return { rejection: null };
  if ((flagsOf(message) & opcodeMask) !== 0) return { rejection: responseHeader(message, codes.NOTIMP, []) };
  const decoded = decodeMessage(message);
  const [question, ...others] = decoded?.questions ?? [];
  if (question === undefined || others.length > 0) return { rejection: responseHeader(message, codes.FORMERR, []) };
  const edns = decoded?.additionals?.find((record) => record.type === 'OPT');
  const udpBytes = Math.min(Math.max(512, edns?.udpPayloadSize ?? 0), dnsLimits.udpBytesMax);
  return { message, question, transport, edns: edns !== undefined, bytesMax: transport === 'tcp' ? 65_535 : udpBytes };
}

/** Includes as many records as fit. If an answer doesn't, the truncation flag makes the client retry over TCP. */
export function encodeResponse(query: Query, response: Response): Buffer {
  const question = questionBytes(query.message);
  const edns = query.edns ? [parts.answer.encode(ednsRecord)] : [];
  const end = query.bytesMax - (edns[0]?.length ?? 0),
    writeName = createNameWriter();
  // The question is copied as it came. A name with odd bytes decodes to another text, and can't be pointed to.
  const asked = query.question.name;
  if (question.subarray(0, -4).equals(createNameWriter()(asked, 0))) writeName(asked, headerBytes);
  let room = end - headerBytes - question.length;
  const fit = (records: readonly Answer[] = []): Buffer[] => {
    const encoded: Buffer[] = [];
    for (const record of records) {
      const bytes = encodeRecord(record, end - room, writeName);
      room -= bytes.length;
      if (room < 0) break;
      encoded.push(bytes);
    }
    return encoded;
  };
  const answers = fit(response.answers);
  const flags =
    response.code |
    (room < 0 ? packet.TRUNCATED_RESPONSE : 0) |
    (response.authoritative === true ? packet.AUTHORITATIVE_ANSWER : 0);
  const sections = [[question], answers, fit(response.authorities), [...fit(response.additionals), ...edns]];
  const header = responseHeader(
    query.message,
    flags,
    sections.map((section) => section.length),
  );
  return Buffer.concat([header, ...sections.flat()]);
}

export function isResponseTo(query: Buffer, response: Buffer): boolean {
  if (response.length < headerBytes || (flagsOf(response) & responseFlag) === 0) return false;
  const question = questionBytes(query).toString('latin1').toLowerCase();
  return (
    response.readUInt16BE(0) === query.readUInt16BE(0) &&
    response.toString('latin1', headerBytes, headerBytes + question.length).toLowerCase() === question
  );
}

/** A copy of the message with another ID. */
export function withId(message: Buffer, id: number): Buffer {
  const copy = Buffer.from(message);
  copy.writeUInt16BE(id, 0);
  return copy;
}

/** The position of each record's TTL in a response. Empty if the response is malformed. */
export function ttlOffsets(response: Buffer): readonly number[] {
  const offsets: number[] = [];
  try {
    for (let at = headerBytes + questionBytes(response).length; at < response.length; at += parts.answer.decode.bytes) {
      // The TTL follows the name, the type and the class. An OPT record keeps flags there.
      if (parts.answer.decode(response, at).type !== 'OPT') offsets.push(nameEnd(response, at) + 4);
    }
  } catch {
    return [];
  }
  return offsets;
}

function nameEnd(message: Buffer, offset: number): number {
  parts.name.decode(message, offset);
  return offset + parts.name.decode.bytes;
}

/** In lower case. */
export const questionName = (query: Buffer): string => parts.name.decode(query, headerBytes).toLowerCase();

const questionBytes = (message: Buffer): Buffer => message.subarray(headerBytes, nameEnd(message, headerBytes) + 4);

/** dns-packet doesn't compress names. The target of an SRV record must stay whole (RFC 2782). */
function encodeRecord(record: Answer, offset: number, writeName: NameWriter): Buffer {
  const owner = writeName(record.name, offset),
    rest = parts.answer.encode({ ...record, name: '.' }).subarray(1);
  if (record.type !== 'CNAME' && record.type !== 'PTR') return Buffer.concat([owner, rest]);
  const target = writeName(record.data, offset + owner.length + recordFieldsBytes);
  rest.writeUInt16BE(target.length, recordFieldsBytes - 2);
  return Buffer.concat([owner, rest.subarray(0, recordFieldsBytes), target]);
}

function responseHeader(query: Buffer, flags: number, sectionLengths: readonly number[]): Buffer {
  const echoed = flagsOf(query) & (opcodeMask | packet.RECURSION_DESIRED | packet.CHECKING_DISABLED);
  const header = packet.encode({
    type: 'response',
    id: query.readUInt16BE(0),
    flags: flags | echoed | packet.RECURSION_AVAILABLE,
  });
  for (const [section, length] of sectionLengths.entries()) header.writeUInt16BE(length, 4 + 2 * section);
  return header;
}

/** A pointer has 14 bits for its offset. */
const offsetMax = 0x3fff;

/** Returns the bytes for a name that will stand at `offset`. Call it in the order of the message. */
type NameWriter = (name: string, offset: number) => Buffer;

/** Writes the names of one message, pointing to earlier names where they share an ending (RFC 1035, section 4.1.4). */
function createNameWriter(): NameWriter {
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
