// Shoal's rules in ufw. A comment on each tells them from the operator's.

import type { FrontEnd, Run } from './front-end.ts';
import { describePods, describePort, numbersOf } from './needs.ts';
import type { Port } from './needs.ts';

export const ufwMark = 'shoal install';

interface Rule {
  /** The words after `ufw`, without the comment. */
  readonly text: string;
  readonly isOurs: boolean;
}

export function createUfw(run: Run): FrontEnd {
  async function readRules(): Promise<Rule[]> {
    const lines = (await run('ufw', 'show', 'added')).matchAll(/^ufw (.+?)(?: comment '(.*)')?$/gm);
    return [...lines].map(([, text = '', comment]) => ({ text, isOurs: comment === ufwMark }));
  }
  async function remove(rules: readonly Rule[]): Promise<void> {
    for (const { text } of rules) await run('ufw', 'delete', ...text.split(' '));
  }

  return {
    name: 'ufw',
    isActive: () =>
      run('ufw', 'status').then(
        (status) => /^Status: active$/m.test(status),
        () => false,
      ),
    async plan({ ports, podRange }) {
      const rules = await readRules(),
        theirs = rules.filter(({ isOurs }) => !isOurs).map(({ text }) => text);
      // Where the operator has decided, a rule of ours would replace theirs, or admit more than they want.
      const wanted = [
        ...ports
          .filter((port) => !theirs.some((text) => namesPort(text, port)))
          .map((port) => ({ text: `allow ${numbersOf(port, ':')}/${port.protocol}`, description: describePort(port) })),
        ...(theirs.some((text) => /^\w+ (?:log(?:-all)? )?from (\S+)$/.exec(text)?.[1] === podRange)
          ? []
          : [{ text: `allow from ${podRange}`, description: describePods(podRange) }]),
      ];
      const missing = wanted.filter(({ text }) => !rules.some((rule) => rule.text === text));
      return {
        opens: missing.map(({ description }) => description),
        async apply() {
          for (const { text } of missing) await run('ufw', ...text.split(' '), 'comment', ufwMark);
          await remove(rules.filter(({ text, isOurs }) => isOurs && !wanted.some((rule) => rule.text === text)));
        },
      };
    },
    async close() {
      if ((await run('ufw', 'version').catch(() => null)) === null) return false;
      const ours = (await readRules()).filter(({ isOurs }) => isOurs);
      await remove(ours);
      return ours.length > 0;
    },
  };
}

/** Whether a rule for incoming traffic lists exactly this port or range, as in `deny 7443` or `allow to any port 80,7443 proto tcp`. */
function namesPort(rule: string, port: Port): boolean {
  if (/^route |^\w+ out /.test(rule)) return false;
  const [, numbers = '', protocol = port.protocol] =
    /^\w+ (?:log(?:-all)? )?([\d,:]+)(?:\/(\w+))?$/.exec(rule) ??
    / to \S+ port ([\d,:]+)(?: proto (\w+))?/.exec(rule) ??
    [];
  return protocol === port.protocol && numbers.split(',').includes(numbersOf(port, ':'));
}
