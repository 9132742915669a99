// Names that have left this module, and `openMessages` as it was before its writes became asynchronous.

import { chmodSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type Dockerode from 'dockerode';
import type { ContainerSpec } from '../../../../../../cluster/ports.ts';
import { openMessages as open } from '../../../../../../runtime/engines/docker/messages.ts';
import type { FactOf } from '../../../../../../runtime/engines/docker/messages.ts';

export { firstBytes, logBytesMax, logLinesMax } from '../../../../../../runtime/engines/shared/termination-message.ts';

export interface Messages {
  readonly factOf: FactOf;
  mount(name: string, spec: ContainerSpec): Dockerode.MountSettings | null;
  drop(name: string): void;
}

export function openMessages(docker: Dockerode, dir: string): Messages {
  const pathOf = (name: string): string => join(dir, 'messages', name.replace(/^\//, ''));
  return {
    factOf: open(docker, dir).factOf,
    mount(name, { terminationMessagePath: target }) {
      if (!target) return null;
      writeFileSync(pathOf(name), '', { flag: 'a' });
      chmodSync(pathOf(name), 0o666);
      return { Type: 'bind', Source: pathOf(name), Target: target, ReadOnly: false };
    },
    drop: (name) => rmSync(pathOf(name), { force: true }),
  };
}
