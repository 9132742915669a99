// Memory cgroups for the peers of a trial, with cgroup v1 or v2.

import { existsSync, mkdirSync, readdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { until } from '../../e2e/cluster.ts';

export function createCgroups(names, megabytes) {
  const own = /^\d+:memory:(.*)$/m.exec(readFileSync('/proc/self/cgroup', 'utf8'))?.[1];
  // With v2, a cgroup that has processes can't have limited children, except for the root.
  const parent = own === undefined ? '/sys/fs/cgroup' : join('/sys/fs/cgroup/memory', own);
  const prefix = join(parent, `shoal-storms-${process.pid}-`);
  const bytes = megabytes * 2 ** 20;
  const settings =
    own === undefined
      ? { 'memory.max': bytes, 'memory.swap.max': 0 }
      : { 'memory.limit_in_bytes': bytes, 'memory.memsw.limit_in_bytes': bytes };
  for (const name of names) {
    mkdirSync(prefix + name);
    for (const [file, value] of Object.entries(settings)) {
      const path = join(prefix + name, file);
      if (!file.includes('sw') || existsSync(path)) writeFileSync(path, String(value));
    }
  }
  return {
    pathOf: (name) => prefix + name,
    /** Words that run the rest of a command in that cgroup. */
    enter: (name) => ['sh', '-c', 'echo $$ > "$0/cgroup.procs" && exec "$@"', prefix + name],
    async remove() {
      for (const name of names) await until('an empty cgroup', () => removeTree(prefix + name), 10_000);
    },
  };
}

/** The process runtime puts its containers' cgroups below the peer's. */
function removeTree(path) {
  for (const entry of readdirSync(path, { withFileTypes: true })) {
    if (entry.isDirectory()) removeTree(join(path, entry.name));
  }
  rmdirSync(path);
  return true;
}
