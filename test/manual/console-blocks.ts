// The commands and outputs that a page of the manual shows. In a block marked `console`, a command begins with `$ `,
// the lines below it are its standard output, and a line `…` stands for lines that the page leaves out.

const gap = '…';

/** Reduces a line to what must stay the same. */
export type Mask = (line: string) => string;

export const exactly: Mask = (line) => line;

/** Only the group is masked. The other numbers are verdicts: exit codes, releases, tags, and counts of findings and nodes. */
const numbers = /^\d+$|(?:exits with |code |[Rr]elease |survives |web:)\d+|\d+ (?:finding|node)|(\d+(?:\.\d+)?)/g;

/** Times, counts, pods' names and columns' widths shift with any change of timing. */
export const withoutFigures: Mask = (line) =>
  line
    .replace(/(-[4-9bcdf]{1,10})?-[b-df-hj-np-tv-xz2-9]{5}\b/g, '')
    .replace(/(under )?-?\d[\d.]* m?s\b/g, 'TIME')
    .replace(numbers, (text, figure) => (figure ? 'N' : text))
    .replace(/\b(N [a-z]+)s\b/g, '$1')
    .replace(/\s+/g, ' ')
    .trim();

/** The events of a Linux program depend on its build and on the computer, and so does the write that a power cut hits. */
export const withoutEvents: Mask = (line) => {
  const isEvent = /^( *-?\d+\.\d{3} s {2}| {14}| {2}at \d)/.test(line);
  return isEvent ? '' : withoutFigures(line.replace(/^(Cause, .*: The power cut) .*? (\/[\w/.-]+).*/, '$1 $2'));
};

/** Also hides digests, the names of restore points and chores, and which of the nodes a, b and c is meant or leads. */
export const withoutIds: Mask = (line) =>
  withoutFigures(
    line.replace(/(@|Z-|reboot-|cluster )[\da-f]{4,}/g, '$1').replace(/\b[abc]\b( +(leader|voter))?/g, 'NODE'),
  );

/** Resolves with a command's output, or with null to leave the page's as it is. */
export type Shell = (command: string) => Promise<string | null>;

/** Runs the page's commands in order, and returns the page with their present output. */
export async function redraw(page: string, run: Shell): Promise<string> {
  const parts = page.split(/(?<=^```console\n)([^]*?)(?=^```$)/m);
  let redrawn = '';
  for (const [index, part] of parts.entries()) {
    const isBlock = index % 2 === 1;
    if (!isBlock) {
      redrawn += part;
      continue;
    }
    for (const entry of part.split(/^(?=\$ )/m)) {
      const command = /^\$ ((?:.*\\\n)*.*)/.exec(entry)?.[1];
      if (command === undefined) throw new Error(`this output has no command: ${entry}`);
      const shown = linesOf(entry.slice(`$ ${command}\n`.length));
      const output = await run(command);
      const lines = output === null ? shown : excerpt(shown, linesOf(output));
      redrawn += `${[`$ ${command}`, ...lines].join('\n')}\n`;
    }
  }
  return redrawn;
}

const linesOf = (text: string): string[] => (text.trim() === '' ? [] : text.trimEnd().split(/ *\n/));

/**
 * Cuts `actual` where `shown` has its gaps. The lines beside a gap say where that is.
 * If one of them is gone, this returns all of `actual`, for the page's author to cut again.
 */
export function excerpt(shown: readonly string[], actual: readonly string[]): readonly string[] {
  const masked = actual.map(withoutIds);
  const pieces = splitAtGaps(shown.map(withoutIds));
  const lines: string[] = [];
  let next = 0;
  for (const [index, piece] of pieces.entries()) {
    if (index > 0) lines.push(gap);
    if (piece.length === 0 && pieces.length > 1) continue;
    const first = index === 0 ? 0 : masked.indexOf(piece[0] ?? '', next);
    const last = index === pieces.length - 1 ? actual.length - 1 : endOf(piece, masked, first);
    if (first === -1 || last === -1) return actual;
    next = last + 1;
    lines.push(...actual.slice(first, next));
  }
  return lines;
}

/** A piece may have several lines like its last, so its old length is tried first. */
function endOf(piece: readonly string[], lines: readonly string[], first: number): number {
  const lastLine = piece.at(-1) ?? '';
  const unchanged = first + piece.length - 1;
  return lines[unchanged] === lastLine ? unchanged : lines.indexOf(lastLine, first);
}

export function splitAtGaps(lines: readonly string[]): string[][] {
  const pieces: string[][] = [[]];
  for (const line of lines) {
    if (line.trim() === gap) pieces.push([]);
    else pieces.at(-1)?.push(line);
  }
  return pieces;
}
