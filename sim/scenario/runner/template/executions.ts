// Runs test commands, and reports how each ends as a property.

import type { AnyCluster } from '../any-cluster.ts';
import type { CheckRecord } from '../checks/record.ts';
import type { TestCommand } from './commands.ts';
import type { ProgramSource } from '../../../world/pods.ts';

export class Executions {
  readonly #cluster: AnyCluster;
  readonly #record: CheckRecord;
  /** By the function that kills each. */
  readonly #running = new Map<(phrase: string) => void, TestCommand>();

  constructor(cluster: AnyCluster, commands: readonly TestCommand[], record: CheckRecord) {
    this.#cluster = cluster;
    this.#record = record;
    if (record.isWaived('tests')) record.apply('tests');
    for (const command of commands) this.#report(command, 'declared');
  }

  get running(): TestCommand[] {
    return [...this.#running.values()];
  }

  /** Resolves to whether it has succeeded. */
  run(command: TestCommand): Promise<boolean> {
    const { kernel, loop, pods } = this.#cluster;
    const { promise, resolve } = Promise.withResolvers<boolean>();
    const say = (what: string): void => pods.print(sourceOf(command), `[${command.name} ${what}]`);
    say('starts');
    const started = kernel?.exec(command.pod, command.container, [command.path], (code) => {
      this.#running.delete(kill);
      say(`exits with ${code}`);
      this.#report(command, code === 0 ? 'true' : 'false', `exit code ${code}`);
      loop.wake();
      resolve(code === 0);
    });
    if (typeof started !== 'function') {
      this.fail(command, 'its container was not running');
      return Promise.resolve(false);
    }
    const kill = (phrase: string): void => {
      started();
      say(phrase);
      resolve(false);
    };
    this.#running.set(kill, command);
    return promise;
  }

  /** That is no failure of theirs. */
  killAll(phrase = 'is killed'): void {
    for (const kill of this.#running.keys()) kill(phrase);
    this.#running.clear();
  }

  fail(command: TestCommand, why: string): void {
    this.#report(command, 'false', why);
  }

  /** As an "always", it also fails a search in which the command never ends. */
  #report(command: TestCommand, outcome: 'declared' | 'true' | 'false', details?: string): void {
    if (this.#record.isWaived('tests', this.#record.subjectOf(command.pod))) return;
    this.#cluster.pods.report(sourceOf(command), {
      type: 'assertion',
      isBuiltIn: true,
      kind: 'always',
      name: `${command.name} exits with 0`,
      place: command.path,
      outcome,
      details,
    });
  }
}

export function sourceOf({ pod, container }: Pick<TestCommand, 'pod' | 'container'>): ProgramSource {
  const { uid, name, namespace = 'default' } = pod.metadata;
  return { pod: { uid, name, namespace }, container, node: pod.spec.nodeName ?? '' };
}
