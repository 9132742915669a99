// A peer's log: levels, and the text and JSON formats.
//
// A log is a function that takes a line, so a library user can pass `console.log`. A line is at the info level unless
// it starts with "warning: " or goes through `atLevel`.

import { fstatSync } from 'node:fs';

export const logLevels = ['debug', 'info', 'warn', 'error'] as const;
export const logFormats = ['text', 'json'] as const;
export type LogLevel = (typeof logLevels)[number];

export interface LogSettings {
  readonly logLevel?: LogLevel | undefined;
  readonly logFormat?: (typeof logFormats)[number] | undefined;
}

export interface Log {
  (line: string): void;
  readonly at?: (level: LogLevel, line: string) => void;
}

export interface LogOutput {
  write(line: string): void;
  /** The journal reads a line's priority from a prefix, which makes `journalctl -p warning` work. */
  readonly isJournal: boolean;
}

const syslogPriorities = { debug: 7, info: 6, warn: 4, error: 3 } as const;
const warningPrefix = /^warning: /;

export function createLog(node: string, settings: LogSettings, output = standardOutput()): Log {
  const { logLevel = 'info', logFormat = 'text' } = settings;
  function at(level: LogLevel, line: string): void {
    if (logLevels.indexOf(level) < logLevels.indexOf(logLevel)) return;
    const text =
      logFormat === 'text'
        ? `${node}: ${line}`
        : JSON.stringify({ time: new Date().toISOString(), level, node, msg: line.replace(warningPrefix, '') });
    const prefix = output.isJournal ? `<${syslogPriorities[level]}>` : '';
    output.write(prefix + text.replaceAll('\n', `\n${prefix}`));
  }
  return Object.assign((line: string) => at(warningPrefix.test(line) ? 'warn' : 'info', line), { at });
}

/** A log whose lines all have this level. */
export function atLevel(log: Log, level: LogLevel): Log {
  const { at } = log;
  return at === undefined ? log : (line) => at(level, line);
}

function standardOutput(): LogOutput {
  // The variable is inherited, so it counts only if it names this very stream.
  const { dev, ino } = fstatSync(1);
  return { write: (line) => console.log(line), isJournal: process.env['JOURNAL_STREAM'] === `${dev}:${ino}` };
}
