// Controls and inspects the installed service.

import { existsSync, readFileSync } from 'node:fs';
import { parseEnv } from 'node:util';
import { hasSystemd, runTool } from '../../host/command.ts';
import { dataDirectoryOf, serviceName, servicePaths } from './service-unit.ts';

/** Longer than systemd takes to kill a peer that doesn't stop, with the default grace period. */
const jobTimeoutMs = 300_000;

export function requireSystemd(): void {
  if (!hasSystemd()) throw new Error('this machine does not run systemd; have its init system run `shoal start`');
  if (process.getuid?.() !== 0) throw new Error('managing the service needs root; run this command with sudo');
}

export async function systemctl(...args: readonly string[]): Promise<string> {
  const { ok, output, error } = await runTool('systemctl', args, jobTimeoutMs);
  if (!ok) throw new Error(`systemctl ${args.join(' ')} failed: ${error}`);
  return output;
}

/** 0 if the service isn't running. */
export async function servicePid(): Promise<number> {
  return Number(await systemctl('show', '--value', '--property=MainPID', serviceName));
}

/** The service's data directory, or null if it isn't installed. */
export function installedDirectory(): string | null {
  if (!existsSync(servicePaths.unit)) return null;
  const dir = dataDirectoryOf(readFileSync(servicePaths.unit, 'utf8'));
  if (dir !== null) return dir;
  throw new Error(
    `${servicePaths.unit} was not written by \`shoal install\`; ` +
      'run `systemctl disable --now shoal`, move that file away, and try again',
  );
}

/** Makes this process use the same container engine as the service. */
export function useServiceEnvironment(): void {
  if (!existsSync(servicePaths.environment)) return;
  Object.assign(process.env, parseEnv(readFileSync(servicePaths.environment, 'utf8')));
}

export async function journalSince(ms: number): Promise<string> {
  const since = `--since=@${Math.floor(ms / 1000)}`;
  return (await runTool('journalctl', ['--identifier=shoal', since, '--lines=15', '--output=cat'])).output;
}
