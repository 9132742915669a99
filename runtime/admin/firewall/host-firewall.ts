// Opens what Shoal needs in ufw or firewalld, and closes it again.

import { runTool } from '../../host/command.ts';
import { createFirewalld } from './firewalld.ts';
import type { FrontEnd, Run } from './front-end.ts';
import type { FirewallNeeds } from './needs.ts';
import { createUfw } from './ufw.ts';

/** Reloading a large ruleset on a small machine takes tens of seconds. */
const commandTimeoutMs = 120_000;

const run: Run = async (program, ...args) => {
  const { ok, output, error } = await runTool(program, args, commandTimeoutMs);
  if (!ok) throw new Error(`${program} ${args.join(' ')} failed: ${error}`);
  return output;
};

const frontEnds = (): FrontEnd[] => [createUfw(run), createFirewalld(run)];

export interface Opening {
  /** One line for each firewall that has something to open. */
  readonly summary: readonly string[];
  apply(): Promise<void>;
}

/** Plans how to open Shoal's ports in the host's firewall. Null if neither ufw nor firewalld is on. */
export async function planOpening(needs: FirewallNeeds): Promise<Opening | null> {
  const changes = [];
  for (const frontEnd of frontEnds()) {
    if (await frontEnd.isActive()) changes.push({ name: frontEnd.name, ...(await frontEnd.plan(needs)) });
  }
  const steps = changes.map(({ apply }) => apply);
  return changes.length === 0
    ? null
    : {
        summary: changes
          .filter(({ opens }) => opens.length > 0)
          .map(({ name, opens }) => `${name}: ${opens.join(', ')}`),
        async apply() {
          for (const step of steps) await step();
        },
      };
}

export async function closeFirewall(report: (line: string) => void): Promise<void> {
  for (const frontEnd of frontEnds())
    if (await frontEnd.close()) report(`Removed Shoal's rules from ${frontEnd.name}.`);
}
