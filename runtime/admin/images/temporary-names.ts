// The names that an export gives to images in the user's Docker. They must leave no trace: a name that stayed would keep
// its image from being pruned.

import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { textsAt } from '../../../cluster/objects/fields.ts';
import { keepingTagTime } from '../deploy/images/tag-times.ts';
import type { LocalEngine } from './local-engine.ts';

export interface TemporaryNames {
  /** Returns an unused tag. */
  reserve(): string;
  /** Gives the image an unused tag, and returns that. */
  tag(id: string): Promise<string>;
  /** Also removes the names that a power cut has left. Never rejects. */
  remove(): Promise<void>;
}

/** Its input ends when this process does, however that happens. */
const removalScript = 'names=$(cat); exec docker image rm --no-prune $names';

/** No other process may use `repository` until `remove` has ended. */
export function openTemporaryNames(engine: LocalEngine, repository: string): TemporaryNames {
  // In a process group of its own, it outlives Ctrl-C.
  const remover = spawn('sh', ['-c', removalScript], { detached: true, stdio: ['pipe', 'ignore', 'ignore'] });
  remover.on('error', () => undefined);
  remover.stdin.on('error', () => undefined);
  const inspect = (id: string): Promise<unknown> => engine('GET', `/images/${id}/json`);
  function reserve(): string {
    const tag = randomUUID();
    remover.stdin.write(`${repository}:${tag}\n`);
    return tag;
  }
  return {
    reserve,
    async tag(id) {
      const tag = reserve();
      await keepingTagTime(
        () => inspect(id),
        () => engine('POST', `/images/${id}/tag?repo=${repository}&tag=${tag}`),
      );
      return tag;
    },
    async remove() {
      const filters = encodeURIComponent(JSON.stringify({ reference: [repository] }));
      const images = await engine('GET', `/images/json?filters=${filters}`).catch(() => []);
      const names = (Array.isArray(images) ? images : []).flatMap((image) => textsAt(image, 'RepoTags'));
      for (const name of names.filter((each) => each.startsWith(`${repository}:`)))
        await engine('DELETE', `/images/${name}?noprune=1`).catch(() => undefined);
      remover.kill();
      remover.stdin.destroy();
    },
  };
}
