// The result of one check of `shoal doctor`.

import { styleText } from 'node:util';

export interface Finding {
  readonly check: string;
  /** `fail`: the peer or its pod network won't work. `warn`: a feature may not. */
  readonly status: 'ok' | 'warn' | 'fail';
  readonly message: string;
  readonly fix?: string;
}

export interface Findings {
  readonly ok: (message: string) => Finding;
  readonly warn: (message: string, fix: string) => Finding;
  readonly fail: (message: string, fix: string) => Finding;
}

export function findingsOf(check: string): Findings {
  return {
    ok: (message) => ({ check, status: 'ok', message }),
    warn: (message, fix) => ({ check, status: 'warn', message, fix }),
    fail: (message, fix) => ({ check, status: 'fail', message, fix }),
  };
}

export const hasFailures = (findings: readonly Finding[]): boolean => findings.some(({ status }) => status === 'fail');

export function formatFindings(findings: readonly Finding[]): string {
  const colors = { ok: 'green', warn: 'yellow', fail: 'red' } as const;
  return findings
    .flatMap(({ check, status, message, fix }) => [
      `${styleText(colors[status], status.padEnd(6))}${check.padEnd(10)}${message}`,
      ...(fix === undefined ? [] : [`${' '.repeat(16)}fix: ${fix}`]),
    ])
    .join('\n');
}
