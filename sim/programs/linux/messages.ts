// What a supervisor says to the simulated kernel, besides the calls of ../protocol/messages.ts. It writes booleans as
// 0 and 1, and its `wait` and `exit` also carry a hash of all system calls so far.

import type { Bind, Owner } from '../images/image.ts';

/** The first frame. */
export type SupervisorSetup = readonly [
  seed: number,
  root: string,
  words: readonly string[],
  env: readonly string[],
  cwd: string,
  mountTargets: readonly string[],
  hostname: string,
  ip: string,
  uid: number,
  options: readonly (readonly [name: string, value: unknown])[],
];

export interface SupervisorOptions {
  readonly gid: number;
  readonly groups: readonly number[];
  readonly capabilities: number;
  readonly noNewPrivileges: number;
  readonly readOnlyRoot: number;
  readonly readOnlyTargets: readonly string[];
  readonly keepsFiles: number;
  readonly adoptedPaths: readonly string[];
  readonly binds: readonly Bind[];
  readonly files: readonly (readonly [path: string, text: string])[];
  readonly owners: readonly Owner[];
  readonly sdkFiles?: readonly string[];
  readonly hiddenLibrary?: readonly [path: string, ...newFolders: string[]];
  readonly uptimeMs: number;
  readonly computeSeconds: number;
  readonly memoryBytes: number;
  readonly memoryExcessBytes: number;
  readonly hasInit: number;
  readonly stallOdds: number;
  readonly cpus: number;
  readonly allowsSurveys: number;
  readonly pollingPlaces: readonly (readonly [file: string, offset: number, isTimed?: number])[];
  readonly reportsFiles?: number;
  readonly stopFaultsPath?: string;
  readonly trace: number;
}

export interface ContainerCalls {
  /** Ends the run. The reason reads after the pod's name. */
  giveUp(why: string): never;
  /** A program got an error for a system call that isn't simulated. */
  denied(name: string): void;
  /** A line for each system call, if the option is set. */
  trace(text: string): void;
  /** From now on it needs a last turn before it is killed, to hand over the changed pages of mapped files. */
  mapsFiles(): void;
  /** A thread waits in a loop without system calls. After this long, the supervisor may say so again, or give up. */
  spins(patienceMs: number): void;
  /**
   * A process has died of a fault signal, such as `SIGSEGV`, or has exited from its handler of one. `wasToldTo` says
   * that the signal is a `SIGABRT` from another process.
   */
  crashed(process: string, signal: string, wasToldTo: number): void;
  /** For the first time, the container uses more than `memoryExcessBytes`. */
  exceedsMemory(bytes: number): void;
  /** With `reportsFiles`: a program opens this file of a volume to read it. */
  reads(path: string): void;
  /** With `reportsFiles`: the mount points are made, and the program is about to start. */
  isSetUp(): void;
  syncAll(): void;
  /** Where the thread stands, after the answer to `reached` with this number. `caller` is empty if it is unknown. */
  held(number: number, thread: number, place: string, caller: string): void;
}

export interface ExecCalls {
  execOutput(request: number, stream: number, data: Uint8Array): void;
  execDone(request: number, code: number): void;
}

export interface VolumeCalls {
  /** 1 if another mount may show the file, and otherwise 0. */
  isMountedElsewhere(fd: number): number;
  /** Null for zeros, and empty if only zeros follow. */
  readUnlessZero(fd: number, length: number, position: number): Uint8Array | null;
  setOwner(fd: number, uid: number, gid: number): void;
  /** Makes a socket or a named pipe. */
  makeNode(path: string, mode: number): void;
  /** Replaces this container's locks on the file. Only supervisors read the items. */
  holdsLocks(fd: number, locks: readonly unknown[]): void;
}

export interface KeptLayerCalls {
  /** The next part of the file that is about to be adopted. */
  adoptData(data: Uint8Array): void;
  adopt(path: string, mode: number, modifiedMs: number, uid: number, gid: number): void;
}

export interface DatagramCalls {
  bindDatagrams(socket: number, ip: string, port: number): void;
  /** `loopsBack` says whether a datagram for a group reaches the sender's own pod too. */
  sendDatagram(socket: number, ip: string, port: number, data: Uint8Array, loopsBack: number): void;
}
