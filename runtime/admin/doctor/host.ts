// What the checks see of the machine.

import { existsSync, readFileSync } from 'node:fs';
import { runTool } from '../../host/command.ts';

export interface Host {
  /** The program's output, or null if it is missing or fails. */
  run(program: string, ...args: string[]): Promise<string | null>;
  /** Null if the file is missing or unreadable. */
  read(path: string): string | null;
  exists(path: string): boolean;
}

export const localHost: Host = {
  run: (program, ...args) => runTool(program, args).then(({ ok, output }) => (ok ? output : null)),
  read(path) {
    try {
      return readFileSync(path, 'utf8');
    } catch {
      return null;
    }
  },
  exists: existsSync,
};
