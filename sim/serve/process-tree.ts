// Reads a program's processes and their states from /proc. On a system without it, there appear to be none.

import { readdirSync, readFileSync } from 'node:fs';

/** The processes of the session that `leader` began, and their descendants in other sessions. */
export function processTree(leader: number): number[] {
  const all = numbersIn('/proc').map((pid) => {
    const [, parent, , session] = statFields(`/proc/${pid}`);
    return { pid, parent: Number(parent), session: Number(session) };
  });
  const tree = new Set(all.filter(({ session }) => session === leader).map(({ pid }) => pid));
  for (const member of tree) for (const { pid, parent } of all) if (parent === member) tree.add(pid);
  return [...tree];
}

export const isRunnable = (pid: number): boolean =>
  numbersIn(`/proc/${pid}/task`).some((thread) => /[RD]/.test(statFields(`/proc/${pid}/task/${thread}`)[0] ?? ''));

function numbersIn(folder: string): number[] {
  try {
    return readdirSync(folder).map(Number).filter(Number.isInteger);
  } catch {
    return [];
  }
}

/** The fields that follow the name: state, parent, group, session and so on. */
function statFields(folder: string): string[] {
  try {
    const text = readFileSync(`${folder}/stat`, 'latin1');
    return text.slice(text.lastIndexOf(')') + 2).split(' ', 4);
  } catch {
    return [];
  }
}
