// Where pods' programs and the faults and checks of a scenario meet. Faults set what a pod may do, and whoever runs its
// program obeys. The program's output and calls flow the other way.

import { EventEmitter } from 'node:events';
import type { PodIdentity } from '../../cluster/ports.ts';
import type { ProbeRequest, ProbeResult } from '../../cluster/ports/probes.ts';
import type { SdkMessage } from './antithesis/messages.ts';

export interface SimPods {
  readonly events: EventEmitter<PodEvents>;
  /** The ids of the containers that have run a program. Whoever starts one adds it. */
  readonly withProgram: Set<string>;
  /** Reports a whole line, without its line break. Listeners only take note, so no fault begins inside this call. */
  print(source: ProgramSource, text: string): void;
  /** Likewise an assertion, or another message of an SDK. */
  report(source: ProgramSource, message: SdkMessage): void;
  /** Freezes all containers of the pod with this uid. Returns a function that ends the pause. */
  pause(uid: string): () => void;
  isPaused(uid: string): boolean;
  /** Returns a function that removes the rule. */
  disturb(rule: PathRule): () => void;
  /** What happens now to a packet in this direction, from faults of nodes and of pods together. */
  path(from: PathEnd, to: PathEnd): PathState;
  /** Likewise from the rules alone. */
  disturbance(from: PathEnd, to: PathEnd): PathState;
  /** Whether any pod is paused, or any rule is in force. */
  isDisturbed(): boolean;
  /** Returns a function that removes the rule. */
  degradeDisks(rule: DiskRule): () => void;
  /** How the files and volumes of the pod with this uid behave now. */
  disk(uid: string): DiskState;
}

interface PodEvents {
  line: [line: PrintedLine];
  sdk: [report: SdkReport];
  /** Emitted by whoever runs a program, so that two runs of a seed can be compared. */
  call: [call: ProgramCall];
  /** A program is about to die of an exception, of which this is the first line. */
  uncaught: [pod: PodIdentity, error: string];
  /** A process of a Linux container has died of a fault signal, such as `SIGSEGV`. */
  crash: [source: ProgramSource, process: string, signal: string, wasToldTo: boolean];
  /** A Linux container clearly uses more than its memory limit. */
  excess: [source: ProgramSource, bytes: number, limitBytes: number];
  /** A program has answered a probe or a hook, or failed to. */
  probe: [source: ProgramSource, request: ProbeRequest, result: ProbeResult];
  /** The first pause of the pod with this uid has begun. */
  paused: [uid: string];
  /** The last pause of the pod with this uid has ended. */
  resumed: [uid: string];
}

export interface ProgramSource {
  readonly pod: PodIdentity;
  /** The container's name. */
  readonly container: string;
  readonly node: string;
  /** It is a command that was run in the container, and not the container's own. */
  readonly isFromExec?: boolean;
}

export interface PrintedLine extends ProgramSource {
  /** The world's time, whatever the node's clock shows. */
  readonly atMs: number;
  readonly text: string;
}

export interface SdkReport extends ProgramSource {
  readonly atMs: number;
  readonly message: SdkMessage;
}

export interface ProgramCall {
  readonly pod: PodIdentity;
  /** Such as `write`. */
  readonly name: string;
  /** 32 bits over all that the program handed over with the call. */
  readonly hash: number;
}

export interface PathEnd {
  readonly node: string;
  /** The pod's uid. Absent for the node itself, such as its API, its DNS server or its probes. */
  readonly pod?: string | undefined;
}

export interface PathState {
  readonly isCut: boolean;
  /** On top of the usual delay. */
  readonly delayMs: number;
  /** The share of packets that are lost, from 0 to 1. */
  readonly loss: number;
}

export interface PathRule extends Partial<PathState> {
  matches(from: PathEnd, to: PathEnd): boolean;
}

export interface DiskState {
  /** A write that needs more room fails. */
  readonly isFull: boolean;
  /** The time of each sync, or 0 for the usual time. */
  readonly syncMs: number;
  /** The share of syncs that fail, from 0 to 1. */
  readonly failedSyncs: number;
}

export interface DiskRule extends DiskState {
  matches(uid: string): boolean;
}

/** The steps of a program at which a fault can aim. An answer counts only while something is unsynced. */
export const crashPointKinds = [
  'after create',
  'during write',
  'after write',
  'after truncate',
  'after rename',
  'after link',
  'after remove',
  'before sync',
  'after answer',
] as const;
export type CrashPointKind = (typeof crashPointKinds)[number];

export const clearPath: PathState = { isCut: false, delayMs: 0, loss: 0 };
const cutPath: PathState = { ...clearPath, isCut: true };

/** `reaches` tells whether the nodes' network carries pods' packets in that direction. */
export function createSimPods(nowMs: () => number, reaches: (from: string, to: string) => boolean): SimPods {
  const events = new EventEmitter<PodEvents>().setMaxListeners(0);
  const pauses = new Map<string, number>();
  const rules = new Set<PathRule>();
  const diskRules = new Set<DiskRule>();

  function pause(uid: string): () => void {
    pauses.set(uid, (pauses.get(uid) ?? 0) + 1);
    if (pauses.get(uid) === 1) events.emit('paused', uid);
    return () => {
      const left = (pauses.get(uid) ?? 0) - 1;
      if (left > 0) return void pauses.set(uid, left);
      pauses.delete(uid);
      events.emit('resumed', uid);
    };
  }

  function disturbance(from: PathEnd, to: PathEnd): PathState {
    if (from.pod !== undefined && from.pod === to.pod) return clearPath;
    let state = clearPath;
    for (const rule of rules) {
      if (!rule.matches(from, to)) continue;
      if (rule.isCut) return cutPath;
      const loss = 1 - (1 - state.loss) * (1 - (rule.loss ?? 0));
      state = { isCut: false, delayMs: state.delayMs + (rule.delayMs ?? 0), loss };
    }
    return state;
  }

  return {
    events,
    withProgram: new Set(),
    print: (source, text) => void events.emit('line', { ...source, atMs: nowMs(), text }),
    report: (source, message) => void events.emit('sdk', { ...source, atMs: nowMs(), message }),
    pause,
    isPaused: (uid) => pauses.has(uid),
    disturb(rule) {
      rules.add(rule);
      return () => void rules.delete(rule);
    },
    path: (from, to) => (from.node === to.node || reaches(from.node, to.node) ? disturbance(from, to) : cutPath),
    disturbance,
    isDisturbed: () => pauses.size + rules.size > 0,
    degradeDisks(rule) {
      diskRules.add(rule);
      return () => void diskRules.delete(rule);
    },
    disk(uid) {
      const matching = [...diskRules].filter((rule) => rule.matches(uid));
      return {
        isFull: matching.some(({ isFull }) => isFull),
        syncMs: Math.max(0, ...matching.map(({ syncMs }) => syncMs)),
        failedSyncs: Math.max(0, ...matching.map(({ failedSyncs }) => failedSyncs)),
      };
    },
  };
}
