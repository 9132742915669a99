// Terminals of the embedded runtime. `script` (util-linux) makes them, for Node makes none; their size is set
// with `stty` from outside.
// What always holds: a program with a terminal leads the session that the terminal is of, and its environment
// is what was asked for.

import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { shellWord } from '../../../cluster/shell-word.ts';
import type { Entry } from './container.ts';
import { findTool } from './shim.ts';

/**
 * The same entry, with a terminal. `first`: what a shell does in it before it becomes the program. Its input
 * must stay open: `script` passes its end on as ^D.
 */
export function inTerminal({ words, env, ...rest }: Entry, first: string): Entry {
  const shell = Object.hasOwn(env, 'SHELL') ? [`SHELL=${env['SHELL'] ?? ''}`] : ['-u', 'SHELL'];
  const term = Object.hasOwn(env, 'TERM') ? [] : ['TERM=xterm'];
  const options = words.slice(0, words.findIndex((word, at) => word !== '-u' && words[at - 1] !== '-u'));
  const call = [findTool('env'), ...options, ...shell, ...term, ...words.slice(options.length)];
  const line = `${first}; exec ${call.map(quoted).join(' ')}`;
  return { ...rest, env: { ...env, SHELL: findTool('sh') },
    words: [findTool('script'), '-qefc', line, '/dev/null'] };
}

/** What a program with a terminal does first: only itself knows its number, for `script` has started it. */
export function tellTerminal(dir: string): string {
  return `tty > ${quoted(join(dir, 'terminal'))}; read -r stat < /proc/$$/stat; set -- \${stat##*) }; `
    + `echo "$$ \${20}" > ${quoted(join(dir, 'pid'))}`;
}

/** As one word of a shell's. */
export const quoted = shellWord;

/** `device`: such as `/dev/pts/3`. Resolves when it has the size, or can't have it. */
export function setSize(device: string, columns: number, rows: number): Promise<void> {
  const size = ['-F', device, 'rows', String(rows), 'cols', String(columns)];
  return new Promise((resolve) => {
    const child = spawn(findTool('stty'), size, { stdio: 'ignore' });
    child.on('error', () => undefined).on('close', () => resolve());
  });
}
