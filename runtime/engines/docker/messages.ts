// Termination messages: a file of ours, mounted into the container where its spec says that the program
// leaves its last words; read when it has ended.
// What always holds: a file belongs to one container name and goes with it; no more of it is read than
// Kubernetes shows.

import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import type Dockerode from 'dockerode';
import { kubeletLimits } from '../../../cluster/limits/kubelet.ts';
import type { ContainerFact, ContainerSpec } from '../../../cluster/ports.ts';
import { containerFact, lifeOf } from './facts.ts';
import { label } from '../shared/labels.ts';
import type { Labels } from '../shared/labels.ts';
import { createMessageFile, firstBytes, logBytesMax, logLinesMax, removeMessageFile } from '../shared/termination-message.ts';
import { featuresOf } from './features.ts';
import { readOciSpec } from './oci-spec.ts';
import { createUserCache } from '../shared/container-users.ts';
import { killedExitCode, MissedOomKills } from '../shared/missed-oom-kills.ts';
import { pathOfSlice } from '../shared/namespace-cgroup.ts';

/** What Docker says of a container, with its last words. */
export type FactOf = (info: Dockerode.ContainerInspectInfo) => Promise<ContainerFact>;

export interface Messages {
  readonly factOf: FactOf;
  /** The mount for a container that is about to be made; null where its spec asks for none. */
  mount(name: string, spec: ContainerSpec): Promise<Dockerode.MountSettings | null>;
  drop(name: string): Promise<void>;
  /** If the kernel's notice reaches Docker after the exit, Docker sends the event but leaves `OOMKilled` false. */
  ranOutOfMemory(id: string): void;
  /** Only Docker's events say that it has sent a container a signal. */
  signalled(id: string): void;
}

export function openMessages(docker: Dockerode, dir: string): Messages {
  const home = join(dir, 'messages');
  mkdirSync(home, { recursive: true, mode: 0o711 });
  const pathOf = (name: string): string => join(home, name.replace(/^\//, ''));
  const outOfMemory = new Set<string>(), signalled = new Set<string>();
  const userOf = createUserCache();
  const missed = new MissedOomKills();
  async function lastWords(info: Dockerode.ContainerInspectInfo): Promise<string> {
    const said = firstBytes(pathOf(info.Name));
    const labels: Labels = info.Config.Labels;
    if (said !== '' || info.State.ExitCode === 0 || labels[label.messageFromLog] === undefined) return said;
    return endOfLog(docker, info);
  }
  return {
    async factOf(info) {
      const said = lifeOf(info) === 'exited' ? await lastWords(info) : '';
      const podCgroup = pathOfSlice(info.HostConfig.CgroupParent ?? '');
      const own = missed.correct(containerFact(info, said), podCgroup, signalled.has(info.Id));
      const fact = { ...own, ...await userOf(info.Id, () => readOciSpec(info)) };
      if (info.State.ExitCode === killedExitCode && outOfMemory.has(info.Id)) return { ...fact, oomKilled: true };
      if (fact.state === 'exited' && signalled.has(info.Id)) return { ...fact, signalled: true };
      const isDiscarded = info.State.Running && !info.HostConfig.Memory && !(await featuresOf(docker)).limitsMemory;
      return isDiscarded ? { ...fact, unenforced: ['memory'] } : fact;
    },
    async mount(name, spec) {
      if (spec.terminationMessagePath === undefined || spec.terminationMessagePath === '') return null;
      const path = pathOf(name);
      await createMessageFile(path);
      return { Type: 'bind', Source: path, Target: spec.terminationMessagePath, ReadOnly: false };
    },
    drop: (name) => removeMessageFile(pathOf(name)),
    ranOutOfMemory: (id) => remember(outOfMemory, id),
    signalled: (id) => remember(signalled, id),
  };
}

function remember(ids: Set<string>, id: string): void {
  ids.add(id);
  const [oldest = ''] = ids;
  if (ids.size > kubeletLimits.oomEventsKept) ids.delete(oldest);
}

async function endOfLog(docker: Dockerode, info: Dockerode.ContainerInspectInfo): Promise<string> {
  const framed = await docker.getContainer(info.Id)
    .logs({ stdout: true, stderr: true, follow: false, tail: logLinesMax });
  const parts: Buffer[] = [];
  for (let at = 0; !info.Config.Tty && at + 8 <= framed.length;) {
    const length = framed.readUInt32BE(at + 4);
    parts.push(framed.subarray(at + 8, at + 8 + length));
    at += 8 + length;
  }
  const text = info.Config.Tty ? framed : Buffer.concat(parts);
  return text.subarray(-logBytesMax).toString('utf8').trimEnd();
}
