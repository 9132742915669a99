// Searches a text for a compiled pattern, in slices. re2js can't pause, and a large pattern on a long text takes seconds.
// This runs the program that re2js has compiled as a Pike VM, so it finds the same leftmost-first match.

import type { RE2JS } from 're2js';
import { computationLimits } from '../../limits/computations.ts';
import type { Sliced } from '../../protocol/computations.ts';

export interface Span {
  readonly start: number;
  readonly end: number;
}

interface Instruction {
  readonly op: number;
  readonly out: number;
  readonly arg: number;
  readonly runes: Int32Array;
  matchRune(rune: number): boolean;
}

/** RE2's opcodes. `match` and those from `rune` on are threads; the others are followed when a thread is added. */
const op = { alt: 1, altMatch: 2, emptyWidth: 4, fail: 5, match: 6, rune: 8, rune1: 9, any: 10 } as const;
/** RE2's zero-width assertions. */
const empty = { beginLine: 1, endLine: 2, beginText: 4, endText: 8, wordBoundary: 16, noWordBoundary: 32 } as const;
const newline = 10;
const instructionsPerUnit = 8;

/** The threads at one position, best first: their instructions, and where their matches began. */
interface Threads {
  readonly pcs: number[];
  readonly starts: number[];
}

/** The first match that begins at `from` or later. */
export function* search(pattern: RE2JS, text: string, from: number): Sliced<Span | null> {
  const { inst: program, start: entry } = pattern.re2().prog as { inst: Instruction[]; start: number };
  /** By instruction, the last position at which it was reached. */
  const reached = new Int32Array(program.length).fill(-1);
  const stack: number[] = [];
  let visited = 0;

  function add(threads: Threads, first: number, start: number, position: number, context: number): void {
    for (let pc: number | undefined = first; pc !== undefined; pc = stack.pop()) {
      const instruction = program[pc];
      if (instruction === undefined || instruction.op === op.fail || reached[pc] === position) continue;
      reached[pc] = position;
      visited += 1;
      if (instruction.op === op.match || instruction.op >= op.rune) {
        threads.pcs.push(pc);
        threads.starts.push(start);
      } else if (instruction.op === op.alt || instruction.op === op.altMatch) {
        stack.push(instruction.arg, instruction.out);
      } else if (instruction.op !== op.emptyWidth || (instruction.arg & ~context) === 0) {
        stack.push(instruction.out);
      }
    }
  }

  let found: Span | null = null;
  let threads: Threads = { pcs: [], starts: [] };
  for (let position = from; position <= text.length && (found === null || threads.pcs.length > 0);) {
    if (found === null) add(threads, entry, position, position, contextAt(text, position));
    const rune = text.codePointAt(position) ?? -1;
    const after = position + (rune > 0xffff ? 2 : 1);
    const context = contextAt(text, after);
    const next: Threads = { pcs: [], starts: [] };
    for (let at = 0; at < threads.pcs.length; at++) {
      const instruction = program[threads.pcs[at] ?? 0] as Instruction;
      const start = threads.starts[at] ?? 0;
      if (instruction.op === op.match) {
        // The remaining threads could only find a worse match.
        found = { start, end: position };
        break;
      }
      if (rune >= 0 && accepts(instruction, rune)) add(next, instruction.out, start, after, context);
    }
    threads = next;
    position = after;
    visited += instructionsPerUnit;
    if (visited < computationLimits.pauseUnits * instructionsPerUnit) continue;
    visited = 0;
    yield computationLimits.pauseUnits;
  }
  return found;
}

function accepts(instruction: Instruction, rune: number): boolean {
  if (instruction.op === op.rune) return instruction.matchRune(rune);
  if (instruction.op === op.rune1) return instruction.runes[0] === rune;
  return instruction.op === op.any || rune !== newline;
}

/** The assertions that hold at this position. */
function contextAt(text: string, position: number): number {
  const before = text.charAt(position - 1);
  const after = text.charAt(position);
  let context: number = /\w/.test(before) === /\w/.test(after) ? empty.noWordBoundary : empty.wordBoundary;
  if (before === '') context |= empty.beginText;
  if (before === '' || before === '\n') context |= empty.beginLine;
  if (after === '') context |= empty.endText;
  if (after === '' || after === '\n') context |= empty.endLine;
  return context;
}
