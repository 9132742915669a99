// A program that belongs to the test has no pod. This makes up the pod and the container that the kernel expects.

import type { Pod } from '../../../cluster/objects/types.ts';
import type { ContainerSpec } from '../../../cluster/ports.ts';
import type { Command } from './command.ts';
import type { ContainerPlan, Outsider } from './container.ts';

export interface OutsideProgram {
  /** An absolute path. */
  readonly file: string;
  readonly args: readonly string[];
  /** The URL of a module that is imported first. */
  readonly preload: string;
}

type OutsidePlan = Required<Pick<ContainerPlan, 'container' | 'machine' | 'pod' | 'startMs' | 'isExec' | 'outsider'>>;

/** What it prints has the name of the outsider's node. */
export function planOutside(
  outsider: Outsider,
  { args, preload }: OutsideProgram,
  exit: (code: number) => void,
): OutsidePlan & { readonly command: Command } {
  const { machine, ip, node: name, pod: uid = name } = outsider.end;
  const metadata = { namespace: 'default', name, uid };
  const stored = { ...metadata, resourceVersion: '', creationTimestamp: '' };
  const pod: Pod = { apiVersion: 'v1', kind: 'Pod', metadata: stored, spec: { containers: [] } };
  const spec: ContainerSpec = {
    pod: metadata,
    sandbox: uid,
    name,
    attempt: 0,
    image: name,
    command: [],
    args: [],
    workingDir: '',
    env: [],
    cpuRequestMilli: 0,
    cpuLimitMilli: 0,
    memoryLimitBytes: 0,
    stdin: false,
    tty: false,
  };
  const container = { id: [uid, ...args].join('-'), spec, ip, hasSandbox: () => true, print() {}, exit };
  const command: Command = { entry: '', args, flags: [['--import', preload]] };
  return { container, machine, pod, startMs: 0, isExec: true, outsider, command };
}
