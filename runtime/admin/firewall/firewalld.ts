// Shoal's rules in firewalld: two policies of its own, so that the operator's zones stay as they are.

import { existsSync, mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { eraseIf } from '../../host/ownership.ts';
import { replaceFile } from '../../host/replace-file.ts';
import type { FrontEnd, Run } from './front-end.ts';
import { describePods, describePort, numbersOf } from './needs.ts';
import type { Port } from './needs.ts';

export const policyFolder = '/etc/firewalld/policies';

/** firewalld keeps a description when it rewrites a file, and drops comments. */
const mark = '<description>Written by shoal install, and removed by shoal uninstall.</description>';

export function createFirewalld(run: Run, folder: string = policyFolder): FrontEnd {
  const input = join(folder, 'shoal-input.xml'),
    forward = join(folder, 'shoal-forward.xml');
  const read = (path: string): string => (existsSync(path) ? readFileSync(path, 'utf8') : '');
  const isActive = (): Promise<boolean> =>
    run('firewall-cmd', '--state').then(
      () => true,
      () => false,
    );

  return {
    name: 'firewalld',
    isActive,
    async plan({ ports, podRange }) {
      const foreign = [input, forward].find((path) => existsSync(path) && !read(path).includes(mark));
      if (foreign !== undefined) throw new Error(`${foreign} was not written by \`shoal install\`; rename that policy`);
      const loaded = await run('firewall-cmd', '--get-policies').catch((cause: Error) => {
        throw new Error(`firewalld must be version 0.9 or newer: ${cause.message}`, { cause });
      });
      const isLoaded = ['shoal-input', 'shoal-forward'].every((name) => loaded.split(/\s+/).includes(name));
      const fromPods = acceptRule('source', podRange),
        current = isLoaded ? read(input) : '';
      const files = new Map([
        [input, policy('HOST', [...ports.map(portRule), fromPods])],
        [forward, policy('ANY', [fromPods, acceptRule('destination', podRange)])],
      ]);
      return {
        opens: [
          ...ports.filter((port) => !current.includes(portRule(port))).map(describePort),
          ...(current.includes(`"${podRange}"`) ? [] : [describePods(podRange)]),
        ],
        async apply() {
          if (isLoaded && [...files].every(([path, text]) => read(path) === text)) return;
          mkdirSync(folder, { recursive: true });
          for (const [path, text] of files) replaceFile(path, text, { mode: 0o644 });
          await run('firewall-cmd', '--reload');
        },
      };
    },
    async close() {
      const ours = [input, forward].filter((path) => read(path).includes(mark));
      for (const path of ours) eraseIf(path, (text) => text.includes(mark));
      if (ours.length > 0 && (await isActive())) await run('firewall-cmd', '--reload');
      return ours.length > 0;
    },
  };
}

const portRule = (port: Port): string => `<port port="${numbersOf(port)}" protocol="${port.protocol}"/>`;

const acceptRule = (side: 'source' | 'destination', range: string): string =>
  `<rule family="ipv4"><${side} address="${range}"/><accept/></rule>`;

/** A positive priority puts it after the zones' own rules, so that those can still deny. */
const policy = (egress: 'HOST' | 'ANY', rules: readonly string[]): string => `<?xml version="1.0" encoding="utf-8"?>
<policy priority="7443" target="CONTINUE">
  ${mark}
  <ingress-zone name="ANY"/>
  <egress-zone name="${egress}"/>
  ${rules.join('\n  ')}
</policy>
`;
