// The port that runs restic and the host's file tools on the contents of claims.

import type { ForeignSource, Repository, Saved, Snapshot } from '../objects/records/backups/volume-task.ts';
import type { TaskProgress } from '../objects/records/backups/task-progress.ts';

/** The default session. Only restore points and joint snapshots use other sessions, whose numbers are small and get reused. */
export const mainSession = 0;

/** Calls within one session are made one at a time. Sessions don't survive a restart of the peer. */
export interface VolumeTasksPort {
  call(op: string, call: TaskCall, session?: number): void;
  /** Ends the session: stops its programs, resumes what it paused and deletes its snapshot. Once that is done, a pending call fails and the next session can begin. */
  end(session?: number): void;
  /** How far the session's pending call has got. Null if that isn't known. */
  progress?(session: number): TaskProgress | null;
  /** Whether the session's pending call has yet to pause anything. */
  isBeforePause?(session: number): boolean;
  /**
   * Thaws the file systems of these replicated volumes when the result is called, when the peer dies, or when hooks
   * of this length and the longest hold have passed. It belongs to no session.
   */
  guardThaw?(volumes: readonly string[], hooksMs: number): () => void;
}

export type TaskCall =
  | PrecopyCall
  | StageCall
  | PauseCall
  | ResumeCall
  | CaptureCall
  | FinishSnapshotCall
  | UploadCall
  | RestoreCall
  | CopyCall
  | RepositoryCall;

/**
 * Copies most of a local volume while its pods run, which shortens the session's next `capture` of it. With `path`, it
 * replaces what that holds, and shortens the next `copy`. Those calls give the same result without it.
 */
export interface PrecopyCall {
  readonly call: 'precopy';
  readonly handle: string;
  readonly path?: string;
  /** That of the capture. It is checked first, so that nothing is copied in vain. */
  readonly repository?: Repository | null;
}

/**
 * Does all that can be done before a joint snapshot's pause: it catches up with a local volume, or allocates the image
 * of a replicated one. It may be repeated.
 */
export interface StageCall {
  readonly call: 'stage';
  readonly repository: Repository | null;
  readonly source: { readonly kind: 'local' | 'replicated'; readonly handle: string };
}

/** Replies once the containers have stopped. They go on at `resume`, at the session's end or at the limit. */
export interface PauseCall {
  readonly call: 'pause';
  readonly containers: readonly string[];
  readonly pauseMsMax: number;
}

/** Fails unless the session's pause has lasted until now. Replies with `pausedMs`. Without a pause, it does nothing. */
export interface ResumeCall {
  readonly call: 'resume';
}

/** Takes a snapshot on this node, after checking that the repository can be used. */
export interface CaptureCall {
  readonly call: 'capture';
  /** Null if the snapshot is to stay on the node. It then fails without room for a full copy. */
  readonly repository: Repository | null;
  /** Those of the upload, with the claim first. A local claim that has no room for a copy is sent at once. */
  readonly tags?: readonly string[];
  /**
   * It follows `stage`, and another session has paused the pods. It only fixes the instant, and replies with
   * `isCopying`. After that reply or an interruption, an ordinary capture may take its place.
   */
  readonly isStaged?: boolean;
  readonly source:
    /** The containers are paused for the end of the copy. With a limit of 0 it is neither paused nor copied. */
    | {
        readonly kind: 'local';
        readonly handle: string;
        readonly containers: readonly string[];
        readonly pauseMsMax: number;
        /** Read in place of the local volume, with a limit of 0. */
        readonly foreign?: ForeignSource;
      }
    /** This node's copy, whose store is running. With `isLasting`, the reply may come before the full copy. */
    | { readonly kind: 'replicated'; readonly handle: string; readonly isLasting?: boolean };
}

/**
 * Waits for the full copy, after a capture that replied with `isCopying`. The snapshot keeps its instant through new
 * epochs and resyncs. It is interrupted if the store stops or the volume grows.
 */
export interface FinishSnapshotCall {
  readonly call: 'finish-snapshot';
}

/** Sends the session's snapshot to its repository. Replies with `saved`. */
export interface UploadCall {
  readonly call: 'upload';
  readonly claim: string;
  readonly tags?: readonly string[];
  /** After a capture without a repository, the handle under which the node keeps the snapshot. */
  readonly keepAs?: string;
}

/** `check` writes to the repository, and `images` sends it these files of the image store. Both reply with `saved`. */
export interface RepositoryCall {
  readonly call: 'check' | 'images';
  readonly repository: Repository;
  readonly repairs?: boolean;
  readonly blobs: readonly string[];
  readonly tags: readonly string[];
}

/** Replaces all that the target holds. It is verified and durable before the reply. */
export interface RestoreCall {
  readonly call: 'restore';
  /** Null if the snapshot is a copy on this node. */
  readonly repository: Repository | null;
  readonly snapshot: Snapshot;
  readonly target: { readonly handle: string } | { readonly path: string };
  /** An earlier attempt ran out of room, so the snapshot can't be assumed to be sparse. */
  readonly lackedRoom?: boolean;
}

/** Replaces all that `path` holds with a local volume's files. They are verified and durable before the reply. */
export interface CopyCall {
  readonly call: 'copy';
  readonly handle: string;
  readonly path: string;
}

export type TaskReply =
  | {
      readonly ok: true;
      readonly saved?: Saved;
      /** The capture made no full copy, so the upload reads from the volume. */
      readonly isLive?: boolean;
      readonly isCopying?: boolean;
      /** `precopy` or `stage` has found no room for a full copy. */
      readonly lacksRoom?: boolean;
      readonly pausedMs?: number;
    }
  /** `isInterrupted`: the snapshot was lost while it was sent, so another must be taken. */
  | {
      readonly ok: false;
      readonly message: string;
      readonly isInterrupted?: boolean;
      readonly lacksRoom?: boolean;
      readonly lacksRestic?: boolean;
    };
