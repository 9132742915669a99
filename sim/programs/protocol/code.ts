// What a supervisor asks the simulated kernel about breakpoints in a program's code.

/** A position in an executable or a library, by its path in the container. */
export interface CodePlace {
  readonly file: string;
  readonly offset: number;
}

/** Asking these is no part of a run: no time passes, and the run's hash leaves them out. */
export interface CodeQuestions {
  /** 1 to set a breakpoint at each function of the file. */
  surveys(file: string): number;
  /**
   * A thread is at a breakpoint. `isOwn` is 0 for the libraries in a Go program. With `seeksStore`, the thread goes on
   * after its steps, until it is about to write to memory.
   */
  reached(
    file: string,
    offset: number,
    isOwn: number,
    mayHold: number,
  ): [number: number, forMs: number, steps: number, seeksStore: number] | null;
  /** Some code gets no breakpoints. The reason reads after the program's name. */
  unsafeCode(why: string): void;
  /** A thread seems to wait in a loop with this instruction. */
  polls(file: string, offset: number, isTimed: number): void;
  /** No other thread has ended that loop. */
  pollsInVain(file: string, offset: number): void;
}
