// Follows what an operator prints, for its errors and its last words.

import { stripVTControlCharacters } from 'node:util';
import { operatorLimits } from '../serve/limits.ts';

export interface LoggedErrors {
  readonly count: number;
  readonly last: string;
}

export interface Output {
  add(text: string): void;
  /** A new process begins. */
  restart(): void;
  tail(): string;
  errors(): LoggedErrors;
}

/** The levels of zap, logrus, klog and Python's logging, and Python's exceptions. */
const errorLine = /\b(ERROR|FATAL|CRITICAL)\b|"?level"?[=:]"?(error|fatal)|^[EF]\d{4} |^\S*(Error|Exception): /;
/** Go prints the cause first, and then the stacks of all goroutines. */
const crashLine = /^(panic|fatal error): /;

export function followOutput(): Output {
  const { outputTailChars, errorCharsMax } = operatorLimits;
  let tail = '';
  let partial = '';
  let crash = '';
  let errors: LoggedErrors = { count: 0, last: '' };
  return {
    add(text) {
      tail = (tail + text).slice(-outputTailChars);
      const lines = (partial + text).split('\n').map((line) => line.slice(0, errorCharsMax));
      partial = lines.pop() ?? '';
      for (const line of lines.map((each) => stripVTControlCharacters(each))) {
        if (crashLine.test(line)) crash ||= line;
        if (errorLine.test(line)) errors = { count: errors.count + 1, last: line };
      }
    },
    restart() {
      tail = partial = crash = '';
    },
    tail() {
      const whole = tail.length < outputTailChars ? tail : tail.slice(tail.trimEnd().indexOf('\n') + 1);
      return whole.includes(crash) ? whole : `${crash}\n…\n${whole}`;
    },
    errors: () => errors,
  };
}
