// Records what programs do, for the debugger on a scenario's page.

import { isUtf8 } from 'node:buffer';
import type { PodIdentity } from '../../../../cluster/ports.ts';
import type { Group } from '../../../page/data.ts';
import { PodLog } from '../../../page/pod-log.ts';
import type { PodEvent } from '../../../page/pod-log.ts';
import type { DiskActivity, ProgramActivity, SocketActivity } from '../../../programs/kernel/activity.ts';
import type { DiskLoss, FileChange } from '../../../programs/kernel/disk-events.ts';
import type { Socket } from '../../../programs/kernel/socket.ts';
import type { Cluster } from '../simulated/cluster.ts';
import { displayName } from '../result.ts';
import { counted, lengthOfTime, nameOfChange } from './phrases.ts';

/** One end of a connection. */
interface Stream {
  readonly number: number;
  sentBytes: number;
  receivedBytes: number;
  /** What it has sent that has yet to arrive whole, the oldest first. */
  readonly inFlight: Set<{ readonly event: PodEvent; readonly endByte: number }>;
}

const payloadBytesMax = 256;

export function recordPods(
  { events, pods, nowMs }: Pick<Cluster, 'events' | 'pods' | 'nowMs'>,
  hasPayloads: boolean,
): PodLog {
  const log = new PodLog(nowMs);
  const names = new Map<string | undefined, string>();
  const changes = new WeakMap<FileChange, PodEvent>();
  const streams = new WeakMap<Socket, Stream>();
  const exitCodes = new WeakMap<object, number>();
  let connections = 0;

  const payloadOf = (data: Uint8Array | null): string => (hasPayloads && data !== null ? `: ${quoted(data)}` : '');
  const add = (pod: PodIdentity, group: Group, kind: string, text: string): PodEvent =>
    log.add(displayName(pod), group, kind, text);

  function noteProgram(activity: ProgramActivity): void {
    const { program } = activity;
    const { pod, container, node } = program;
    const name = displayName(pod.metadata);
    names.set(pod.metadata.uid, name);
    if (activity.kind === 'start') log.start(program, name, node, `the container ${container} starts on ${node}`);
    else if (activity.kind === 'signal') log.add(name, 'life', 'signal', `the container ${container} is told to stop`);
    else if (activity.kind === 'exit') exitCodes.set(program, activity.code);
    else if (exitCodes.has(program))
      log.stop(program, `the container ${container} exits with code ${exitCodes.get(program)}`);
    else log.stop(program, `the container ${container} ${activity.hasPower ? 'is killed' : 'loses power'}`);
  }

  function noteLoss({ changes: lost, cause }: DiskLoss): void {
    for (const { change, fate } of lost) {
      const why = cause === 'failed sync' ? 'its sync failed' : 'not synced';
      const event = add(
        change.pod,
        'loss',
        fate,
        `${nameOfChange(change)}, made ${lengthOfTime(nowMs() - change.atMs)} ago; ${why}`,
      );
      const made = changes.get(change);
      if (made === undefined) continue;
      event.cause = made.serial;
      made.kind = `${change.kind} (later ${fate})`;
    }
  }

  function noteDisk(activity: DiskActivity): void {
    if (activity.kind === 'loss') return noteLoss(activity.loss);
    if (activity.kind === 'change') {
      const { change, data } = activity;
      const group = change.wantedBytes === undefined ? 'file' : 'error';
      changes.set(change, add(change.pod, group, change.kind, detailsOf(change) + payloadOf(data)));
    } else if (activity.kind === 'refusal') {
      const { pod, kind, path, code } = activity.failure;
      add(pod, 'error', kind, `${path}: ${code}`);
    } else {
      const { pod, path, startMs, error } = activity.sync;
      if (error === null) add(pod, 'sync', 'sync', `${path}, which took ${lengthOfTime(nowMs() - startMs)}`);
      else add(pod, 'error', 'sync', `${path}: ${error}`);
    }
  }

  function streamOf(socket: Socket): Stream {
    const known = streams.get(socket);
    if (known !== undefined) return known;
    const number = (socket.peer && streams.get(socket.peer)?.number) ?? (connections += 1);
    const stream: Stream = { number, sentBytes: 0, receivedBytes: 0, inFlight: new Set() };
    streams.set(socket, stream);
    return stream;
  }

  function noteArrival(socket: Socket, bytes: number, arrival: PodEvent): void {
    const stream = streamOf(socket);
    stream.receivedBytes += bytes;
    const { inFlight } = streamOf(socket.peer as Socket);
    for (const sent of inFlight) {
      if (arrival.cause < 0) arrival.cause = sent.event.serial;
      if (sent.endByte > stream.receivedBytes) return;
      sent.event.arrival = arrival.serial;
      inFlight.delete(sent);
    }
  }

  function otherEndOf({ peer }: Socket): string {
    if (peer === undefined) return '';
    return ` with ${peer.end.isKubelet ? 'the kubelet' : (names.get(peer.end.pod) ?? peer.end.node)}`;
  }

  function noteSocket(activity: SocketActivity): void {
    const { socket } = activity;
    const name = names.get(socket.end.pod);
    if (name === undefined || socket.end.isKubelet) return;
    const isProbe = socket.peer?.end.isKubelet === true;
    const other = isProbe ? undefined : names.get(socket.peer?.end.pod);
    const stream = streamOf(socket);
    const [group, kind, text] = wordsOf(activity, `connection ${stream.number}${otherEndOf(socket)}`);
    const event = log.add(
      name,
      isProbe ? 'probe' : group,
      kind,
      'data' in activity ? text + payloadOf(activity.data) : text,
    );
    if (other === undefined) return;
    if (activity.kind === 'connect') {
      log.add(other, 'link', 'accept', `connection ${stream.number} with ${name}`).cause = event.serial;
    } else if (activity.kind === 'receive') {
      noteArrival(socket, activity.data.length, event);
    } else if (activity.kind === 'send' && activity.data.length > 0) {
      event.to = log.laneOf(other);
      stream.sentBytes += activity.data.length;
      stream.inFlight.add({ event, endByte: stream.sentBytes });
    }
  }

  events.on('activity', (activity) => {
    if ('socket' in activity) noteSocket(activity);
    else if ('program' in activity) noteProgram(activity);
    else noteDisk(activity);
  });
  events.on('mark', (lane, kind, text, answer) => {
    log.add(lane, 'life', kind, hasPayloads && answer !== undefined ? `${text}: ${answer}` : text);
  });
  pods.events.on('line', ({ pod, text }) => void add(pod, 'output', 'print', text));
  for (const kind of ['paused', 'resumed'] as const) {
    pods.events.on(kind, (uid) => {
      const name = names.get(uid);
      if (name !== undefined) log.add(name, 'life', kind, '');
    });
  }
  return log;
}

function wordsOf(activity: SocketActivity, connection: string): [group: Group, kind: string, text: string] {
  switch (activity.kind) {
    case 'connect': {
      const text = `${connection}, to ${activity.address.ip}:${activity.address.port}`;
      return activity.error === null ? ['link', 'connect', text] : ['error', 'connect', `${text}: ${activity.error}`];
    }
    case 'stall':
      return ['error', 'no answer', `${connection}: ${activity.ip} doesn't answer, so TCP tries again`];
    case 'end':
      if (activity.code === 'EOF') return ['link', 'end', `${connection} was closed by the other side`];
      return ['error', 'end', `${connection}: ${activity.code}`];
    case 'close':
      return ['link', 'close', connection];
    default:
      return ['data', activity.kind, `${counted(activity.data.length, 'byte')} on ${connection}`];
  }
}

function detailsOf({ kind, path, to, offset = 0, bytes = 0, wantedBytes }: FileChange): string {
  if (kind === 'truncate') return `${path} to ${counted(offset, 'byte')}`;
  if (kind !== 'write') return to === undefined ? path : `${path} to ${to}`;
  const size = wantedBytes === undefined ? counted(bytes, 'byte') : `only ${bytes} of ${wantedBytes} bytes`;
  return `${path}, ${size} at offset ${offset}`;
}

function quoted(data: Uint8Array): string {
  const start = Buffer.from(data.subarray(0, payloadBytesMax));
  return JSON.stringify(start.toString(isUtf8(data) ? 'utf8' : 'latin1')) + (start.length < data.length ? '…' : '');
}
