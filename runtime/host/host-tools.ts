// Runs the host's administration tools, such as systemctl.

import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { toolEnvironment } from './launcher.ts';

export interface ToolResult {
  readonly ok: boolean;
  readonly output: string;
  /** Why it failed. */
  readonly error: string;
}

/** A query takes milliseconds, so one that takes this long is stuck. */
const queryTimeoutMs = 20_000;
/** Enough for the nftables rules of many thousands of Services. */
const outputBytesMax = 64 * 2 ** 20;

/** Never rejects: a tool that is missing has failed. */
export function runTool(program: string, args: readonly string[], timeoutMs = queryTimeoutMs): Promise<ToolResult> {
  const options = { env: toolEnvironment(), timeout: timeoutMs, maxBuffer: outputBytesMax };
  return new Promise((done) => {
    execFile(program, args, options, (error, stdout, stderr) =>
      done({ ok: error === null, output: stdout.trim(), error: stderr.trim() || (error?.message ?? '') }));
  });
}

export const hasSystemd = (): boolean => existsSync('/run/systemd/system');
