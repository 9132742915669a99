// Picks the line of a program's output that most likely says why something has failed.

/** The last line, if none looks like an error. */
export function mostTelling(lines: readonly string[]): string {
  return errorIn(lines) ?? lines.findLast((line) => line.trim() !== '')?.trim() ?? '';
}

export function errorIn(lines: readonly string[]): string | undefined {
  const said = lines.map((line) => line.trim());
  const fatal = said.findLast((line) => /^panic|fatal|panicked/i.test(line));
  const errors = said.filter((line) => /error|fail|corrupt|\bbad\b|exception\b/i.test(line) && !isStackFrame(line));
  // MySQL and others end with an error that only says that they give up.
  const reason = errors.findLast((line) => !/[\]:]\s*(aborting|exiting)\W*$/i.test(line));
  return fatal ?? reason ?? errors.at(-1);
}

/** As Java, .NET and Node.js print them. */
const isStackFrame = (line: string): boolean => /^at \S.*[(:]|^--- End of /.test(line);

/** Without its numbers, which differ from run to run. */
export const wordingOf = (line: string): string => line.replaceAll(/\w*\d\w*/g, '').replaceAll(/\W+/g, ' ');
