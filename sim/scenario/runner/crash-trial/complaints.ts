// Picks the line of a program's output that most likely says why something has failed.

/** The last line, if none looks like an error. */
export function mostTelling(lines: readonly string[]): string {
  return errorIn(lines) ?? lines.findLast((line) => line.trim() !== '')?.trim() ?? '';
}

export function errorIn(lines: readonly string[]): string | undefined {
  const said = lines.map((line) => line.trim()).filter((line) => !isStackFrame(line));
  const fatal = said.findLast((line) => /^panic|fatal|panicked/i.test(line) || isFatalInGlog(line));
  const errors = said.filter((line) => /error|fail|corrupt|\bbad\b|exception\b/i.test(line));
  const reason = errors.findLast((line) => !afterword.test(line));
  const refused = said.slice(-lastWordsLines).findLast((line) => refusal.test(line));
  return fatal ?? reason ?? refused ?? errors.at(-1);
}

/** MySQL, Gunicorn and SQLAlchemy end with errors that only say that they give up, or where to read more. */
const afterword =
  /[\]:]\s*(aborting|exiting)\W*$|worker failed to boot|worker \(pid:\d+\) exited|shutting down: master|background on this error/i;

/** As C programs word an error without calling it one. Harmless warnings do too, so it counts only near the end. */
const lastWordsLines = 5;
const refusal = /\b(could not|couldn't|cannot|can't|unable to|invalid|no such file|permission denied)\b/i;

/** As Java, .NET and Node.js print them, or Go, which has one line for the call and one for its file. */
const isStackFrame = (line: string): boolean =>
  /^at \S.*[(:]|^--- End of /.test(line) || /^(panic|[\w./*()-]+\.\w+)\(.*\)$|^\S+\.go:\d+( \+0x\w+)?$/.test(line);

const isFatalInGlog = (line: string): boolean => /^F\d{4} \d\d:/.test(line);

/** Without its numbers, which differ from run to run. */
export const wordingOf = (line: string): string => line.replaceAll(/\w*\d\w*/g, '').replaceAll(/\W+/g, ' ');
