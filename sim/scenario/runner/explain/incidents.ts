// Notes what programs suffer during a run: stops, pauses, lost changes, and failures of files and connections.

import type { Activity, SocketActivity } from '../../../programs/kernel/activity.ts';
import type { DiskLoss, FileChange } from '../../../programs/kernel/disk-events.ts';
import type { Cluster } from '../simulated/cluster.ts';
import { displayName } from '../result.ts';
import { counted, lengthOfTime, nameOfChange } from './phrases.ts';

export interface Incident {
  readonly kind: 'stop' | 'pause' | 'disk' | 'network';
  readonly atMs: number;
  /** As the report names it. */
  readonly pod: string;
  /** The pod's, and that of a connection's other end. */
  readonly nodes: readonly string[];
  /** A sentence without its full stop. */
  readonly text: string;
}

export interface TimedLoss extends DiskLoss {
  readonly atMs: number;
}

export interface Incidents {
  readonly all: readonly Incident[];
  readonly losses: readonly TimedLoss[];
  /** Later ones didn't fit. */
  readonly completeUntilMs: number;
  readonly uncaughtExceptions: number;
}

interface PodNotes {
  readonly name: string;
  readonly node: string;
  lastChange?: FileChange | undefined;
  lastReceived?: { readonly atMs: number; readonly from: string | undefined; readonly socket: object } | undefined;
}

const incidentsMax = 50_000;
const lostChangesMax = 500_000;
/** A stop is unlikely to have interrupted anything older. */
const recentMs = 1_000;

export function watchIncidents({ events, pods, nowMs }: Pick<Cluster, 'events' | 'pods' | 'nowMs'>): Incidents {
  const found = { all: [] as Incident[], losses: [] as TimedLoss[], completeUntilMs: Infinity, uncaughtExceptions: 0 };
  const byUid = new Map<string | undefined, PodNotes>();
  const exitCodes = new WeakMap<object, number>();
  const byIp = new Map<string, PodNotes>();
  let lostChanges = 0;

  const overflow = (): void => void (found.completeUntilMs = Math.min(found.completeUntilMs, nowMs()));

  function add(kind: Incident['kind'], uid: string | undefined, phrase: string, otherNode?: string): void {
    const pod = byUid.get(uid);
    if (pod === undefined) return;
    if (found.all.length === incidentsMax) return overflow();
    const nodes = [pod.node, otherNode ?? pod.node];
    found.all.push({ kind, atMs: nowMs(), pod: pod.name, nodes, text: `${pod.name} ${phrase}` });
  }

  /** Such as ", 2 ms after the creation of /a". */
  function circumstances(uid: string | undefined): string {
    const { lastChange, lastReceived } = byUid.get(uid) ?? {};
    const after = (atMs: number, what: string): string =>
      nowMs() - atMs > recentMs ? '' : `, ${lengthOfTime(nowMs() - atMs)} after ${what}`;
    const changed = lastChange && after(lastChange.atMs, nameOfChange(lastChange));
    const sender = byUid.get(lastReceived?.from)?.name;
    return changed || (lastReceived && sender && after(lastReceived.atMs, `it got data from ${sender}`)) || '';
  }

  function noteSocket(activity: SocketActivity): void {
    const { socket } = activity;
    const { pod: uid } = socket.end;
    const other = socket.peer?.end;
    const pod = byUid.get(uid);
    if (pod === undefined || other?.isKubelet) return;
    byIp.set(socket.end.ip, pod);
    if (activity.kind === 'receive') pod.lastReceived = { atMs: nowMs(), from: other?.pod, socket };
    else if (activity.kind === 'send' && pod.lastReceived?.socket === socket) pod.lastReceived = undefined;
    noteTrouble(activity);
  }

  function noteTrouble(activity: SocketActivity): void {
    const { end, peer } = activity.socket;
    const other = peer?.end;
    const stall = activity.kind === 'stall' ? activity : undefined;
    // A pod that has lost power is known only by the address that it had.
    const otherPod = byUid.get(other?.pod) ?? (stall && byIp.get(stall.ip));
    const trouble = troubleOf(activity, otherPod?.name ?? other?.node);
    if (trouble !== undefined) add('network', end.pod, trouble, (stall ?? other)?.node ?? otherPod?.node);
  }

  function noteChange(change: FileChange): void {
    const { pod, path, bytes, wantedBytes } = change;
    const notes = byUid.get(pod.uid);
    if (notes !== undefined) notes.lastChange = change;
    if (wantedBytes !== undefined)
      add('disk', pod.uid, `could write only ${bytes} of ${counted(wantedBytes, 'byte')} to ${path}`);
  }

  function note(activity: Activity): void {
    if ('socket' in activity) return noteSocket(activity);
    switch (activity.kind) {
      case 'start': {
        const { pod, node } = activity.program;
        return void byUid.set(pod.metadata.uid, { name: displayName(pod.metadata), node });
      }
      case 'exit':
        return void exitCodes.set(activity.program, activity.code);
      case 'stop': {
        const { uid } = activity.program.pod.metadata;
        const code = exitCodes.get(activity.program);
        return add(
          'stop',
          uid,
          `${code === undefined ? 'was killed' : `exited with code ${code}`}${circumstances(uid)}`,
        );
      }
      case 'change':
        return noteChange(activity.change);
      case 'refusal': {
        const { pod, code, kind, path } = activity.failure;
        return add('disk', pod.uid, `failed to ${kind} ${path}: ${code}`);
      }
      case 'sync': {
        const { pod, path, error } = activity.sync;
        return error === null ? undefined : add('disk', pod.uid, `failed to sync ${path}: ${error}`);
      }
      case 'loss':
        lostChanges += activity.loss.changes.length;
        return lostChanges > lostChangesMax ? overflow() : void found.losses.push({ ...activity.loss, atMs: nowMs() });
    }
  }

  events.on('activity', note);
  pods.events.on('paused', (uid) => add('pause', uid, `was frozen${circumstances(uid)}`));
  pods.events.on('uncaught', () => void (found.uncaughtExceptions += 1));
  return found;
}

function troubleOf(activity: SocketActivity, other: string | undefined): string | undefined {
  if (activity.kind === 'stall') {
    const name = other ?? activity.ip;
    const isConnecting = activity.socket.peer === undefined;
    return isConnecting ? `got no answer when connecting to ${name}` : `sent a packet that did not reach ${name}`;
  }
  if (activity.kind === 'end' && activity.code !== 'EOF') return `lost a connection with ${other}: ${activity.code}`;
  return undefined;
}
