// The workers' messages as bytes. Every frame starts with a tag that no message of the members' protocol has.

import { unreachable } from '../assert.ts';
import { revision } from '../ids.ts';
import type { ObjectKey } from '../ids.ts';
import { limits } from '../limits.ts';
import { workerLimits } from '../limits/workers.ts';
import type { Claim, Piece, Readiness, WorkerMessage, WorkerRequest } from '../protocol/workers.ts';
import { cut, pack, unpack } from './codec.ts';
import type { Plain } from './codec.ts';
import { Fields, guarded } from './fields.ts';
import type { WireRefusal } from './fields.ts';
import { packMembers, readMembers } from './log.ts';

const tag = 127;

/** Positions are the numbers on the wire: add at the end only. */
const types = [
  'handshake',
  'admitted',
  'attach',
  'attached',
  'declined',
  'removed',
  'heartbeat',
  'ack',
  'request',
  'relayed',
  'alive',
  'update',
  'report',
  'report-ask',
  'to-worker',
  'from-worker',
  'move',
] as const satisfies readonly WorkerMessage['type'][];
const requests = ['write', 'token', 'certificate', 'addresses'] as const satisfies readonly WorkerRequest['what'][];
const sections = ['head', 'own', 'shared', 'health'] as const satisfies readonly Piece['section'][];
const claimStates = ['attached', 'lost', 'released'] as const satisfies readonly Claim['state'][];

/** A frame is an array of fewer than 16 fields, so its second byte is the first field. */
export const isWorkerFrame = (frame: Uint8Array): boolean => frame[1] === tag;

export const encodeWorkerMessage = (message: WorkerMessage): Uint8Array =>
  pack([tag, types.indexOf(message.type), ...fieldsOf(message)]);

export function decodeWorkerMessage(frame: Uint8Array): WorkerMessage | WireRefusal {
  if (!isWorkerFrame(frame)) return { refused: "not a message of the workers' protocol" };
  const unpacked = unpack(frame, limits.messageBytesMax);
  if ('bad' in unpacked) return { refused: unpacked.bad };
  return guarded(() => {
    const fields = new Fields(unpacked.value, 'message');
    fields.integer('tag');
    const message = readMessage(fields);
    fields.end('message');
    return message;
  });
}

function fieldsOf(m: WorkerMessage): readonly Plain[] {
  switch (m.type) {
    case 'handshake':
      return [m.frame];
    case 'admitted':
      return [packMembers(m.members)];
    case 'attach':
      return [m.session, m.name, m.cursor.epoch, m.cursor.revision, m.resumes, m.levels.minLevel, m.levels.maxLevel];
    case 'attached':
      return [m.session];
    case 'declined':
      return [m.session, cut(m.reason)];
    case 'removed':
      return [m.session, m.epoch];
    case 'heartbeat':
      return [m.session, m.ready, m.reason];
    case 'ack':
      return [m.session, m.sequence, m.frames];
    case 'request':
      return [m.session, m.id, m.oldest, requests.indexOf(m.request.what), ...requestFields(m.request)];
    case 'relayed':
      return [m.peer, m.frame];
    case 'alive':
      return [m.session, m.workers, m.ready, m.reason];
    case 'move':
      return [m.session, m.to];
    case 'update':
      return [
        m.session,
        m.sequence,
        m.index,
        m.last,
        m.pieces.flatMap(({ section, data }) => [sections.indexOf(section), data]),
      ];
    case 'report':
      return [
        m.run,
        m.from,
        m.to,
        m.claims.flatMap((each) => [each.worker, claimStates.indexOf(each.state), each.ready, each.reason]),
      ];
    case 'report-ask':
      return [];
    case 'to-worker':
    case 'from-worker':
      return [m.worker, m.frame];
    default:
      return unreachable(m);
  }
}

function requestFields(request: WorkerRequest): readonly Plain[] {
  switch (request.what) {
    case 'write':
      return [request.command];
    case 'token':
      return [request.pod, request.podUid, request.audience, request.expirationSeconds, request.askedWallMs];
    case 'certificate':
      return [request.text];
    case 'addresses':
      return [request.nodes];
    default:
      return unreachable(request);
  }
}

function readMessage(f: Fields): WorkerMessage {
  const type = f.word('type', types);
  switch (type) {
    case 'handshake':
      return { type, frame: readFrame(f) };
    case 'admitted':
      return { type, members: readMembers(f) };
    case 'attach':
      return {
        type,
        session: readSession(f),
        name: f.text('name', limits.nodeNameLengthMax),
        cursor: { epoch: f.integer('epoch'), revision: revision(f.integer('revision')) },
        resumes: f.flag('resumes'),
        levels: { minLevel: f.integer('minLevel'), maxLevel: f.integer('maxLevel') },
      };
    case 'attached':
      return { type, session: readSession(f) };
    case 'declined':
      return { type, session: readSession(f), reason: f.text('reason', limits.reasonLengthMax) };
    case 'removed':
      return { type, session: readSession(f), epoch: f.integer('epoch') };
    case 'heartbeat':
      return { type, session: readSession(f), ...readReadiness(f) };
    case 'ack':
      return { type, session: readSession(f), sequence: f.integer('sequence'), frames: f.integer('frames') };
    case 'request':
      return {
        type,
        session: readSession(f),
        id: f.integer('id'),
        oldest: f.integer('oldest'),
        request: readRequest(f),
      };
    case 'relayed':
      return { type, peer: f.peer('peer'), frame: readFrame(f) };
    case 'alive':
      return {
        type,
        session: readSession(f),
        workers: f.integer('workers', workerLimits.workersMax),
        ...readReadiness(f),
      };
    case 'update':
      return {
        type,
        session: readSession(f),
        sequence: f.integer('sequence'),
        index: f.integer('index'),
        last: f.flag('last'),
        pieces: f.list('pieces', workerLimits.chunkBytes, (items) => ({
          section: items.word('section', sections),
          data: readFrame(items),
        })),
      };
    case 'report':
      return {
        type,
        run: f.integer('run'),
        from: f.integer('from'),
        to: f.integer('to'),
        claims: f.list('claims', 2 * workerLimits.workersMax, (items) => ({
          worker: items.peer('worker'),
          state: items.word('state', claimStates),
          ...readReadiness(items),
        })),
      };
    case 'move':
      return { type, session: readSession(f), to: f.peer('to') };
    case 'report-ask':
      return { type };
    case 'to-worker':
    case 'from-worker':
      return { type, worker: f.peer('worker'), frame: readFrame(f) };
    default:
      return unreachable(type);
  }
}

function readRequest(f: Fields): WorkerRequest {
  const what = f.word('request', requests);
  switch (what) {
    case 'write':
      return { what, command: f.bytes('command', limits.entryBytesMax) };
    case 'token':
      return {
        what,
        pod: f.text('pod', limits.objectKeyLengthMax) as ObjectKey,
        podUid: f.text('podUid', limits.uidLengthMax),
        audience: f.text('audience', workerLimits.audienceLengthMax),
        expirationSeconds: f.integer('expirationSeconds'),
        askedWallMs: f.integer('askedWallMs'),
      };
    case 'certificate':
      return { what, text: f.text('text', workerLimits.certificateRequestLengthMax) };
    case 'addresses':
      return {
        what,
        nodes: f.list('nodes', 2 * workerLimits.workersMax, (items) => items.text('node', limits.nodeNameLengthMax)),
      };
    default:
      return unreachable(what);
  }
}

const readSession = (f: Fields): string => f.text('session', limits.uidLengthMax);
const readFrame = (f: Fields): Uint8Array => f.bytes('frame', limits.messageBytesMax);
const readReadiness = (f: Fields): Readiness => ({
  ready: f.flag('ready'),
  reason: f.text('reason', workerLimits.reasonLengthMax),
});
