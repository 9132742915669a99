// Merges the flags of `shoal install` into the service's configuration file, keeping its comments and other keys.

import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import type { Command, Option } from 'commander';
import { isNode, parseDocument } from 'yaml';
import { applyConfig, parseConfig, readConfig, takesList, withAbsolutePath } from './config-file.ts';
import type { Config } from './config-file.ts';
import { servicePaths } from '../../admin/service/service-unit.ts';
import { requireSystemd } from '../../admin/service/systemd.ts';

type Arguments = ReadonlyMap<Option, readonly string[]>;

/** Returns the file's new text, and gives the command the values that the file already has. */
export function mergeServiceConfig(command: Command, options: readonly Option[], typed: Arguments): string {
  requireSystemd();
  const path = servicePaths.config,
    { config: given = path } = command.opts<{ config?: string }>();
  const current = existsSync(path) ? readConfig(path, options) : parseConfig('', path, options);
  const copied = resolve(given) === path ? [] : readConfig(given, options).entries;
  applyConfig(command, current);
  if (current.entries.length === 0) {
    current.document.commentBefore ??= ' Flags of `shoal start`. Run `shoal install` to check and apply changes.';
  }
  if (!current.document.has('dir')) current.document.set('dir', resolve(command.getOptionValue('dir')));
  return withArguments(current, new Map([...copied.map(({ option, args }) => [option, args] as const), ...typed]));
}

export function withArguments(config: Config, given: Arguments): string {
  const document = config.document.clone();
  for (const [option, typed] of given) {
    const args = typed.map((arg) => withAbsolutePath(option, arg, '.'));
    const node = document.createNode(takesList(option) && args.length > 1 ? args : args.at(-1));
    const previous = document.get(option.name(), true);
    if (isNode(previous)) node.comment = previous.comment ?? null;
    document.set(option.name(), node);
  }
  return document.toString(style);
}

export function withRuntime(text: string, runtime: string): string {
  const document = parseDocument(text, { schema: 'failsafe' });
  document.set('runtime', runtime);
  return document.toString(style);
}

const style = { lineWidth: 0, defaultKeyType: 'PLAIN', defaultStringType: 'QUOTE_DOUBLE' } as const;
