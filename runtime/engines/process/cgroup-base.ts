// Chooses where in the cgroup v2 tree the containers' groups go.
//
// They belong under the peer's own group, so that its limits cover them. But a group that holds processes can't
// enable controllers for children, so the peer itself has to live in a leaf beside them.

import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';

/** The same as DelegateSubgroup in examples/shoal.service. */
const peerLeaf = 'peer';

export interface CgroupHost {
  /** Where the tree is mounted. */
  readonly root: string;
  /** The peer's group, as in /proc/self/cgroup. */
  readonly own: string;
  readonly hasSystemd: boolean;
}

export function currentHost(root: string): CgroupHost {
  const own = /^0::(.*)$/m.exec(readFileSync('/proc/self/cgroup', 'utf8'))?.[1] ?? '/';
  return { root, own, hasSystemd: existsSync('/run/systemd/system') };
}

export function claimBase({ root, own, hasSystemd }: CgroupHost, warn: (line: string) => void): string {
  const group = join(root, own, '.');
  if (basename(own) === peerLeaf) return dirname(group);
  if (hasSystemd) {
    // If the peer made the leaf itself, systemd couldn't restart it into a group whose children use controllers.
    warn(
      'systemd has delegated no cgroup to this peer, so pod limits need root and apply outside its unit; ' +
        `set Delegate=yes and DelegateSubgroup=${peerLeaf}, as in examples/shoal.service`,
    );
    return root;
  }
  // Only the host's root group has no type. It may hold processes; the root of a container's view may not.
  if (existsSync(join(group, 'cgroup.type'))) moveToLeaf(group);
  return group;
}

function moveToLeaf(group: string): void {
  mkdirSync(join(group, peerLeaf), { recursive: true });
  for (const pid of readFileSync(join(group, 'cgroup.procs'), 'utf8').match(/\d+/g) ?? []) {
    try {
      writeFileSync(join(group, peerLeaf, 'cgroup.procs'), pid);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
    }
  }
}
