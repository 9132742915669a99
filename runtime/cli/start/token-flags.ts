// The ways to give a join token to `shoal join` and `shoal install`.

import { buffer } from 'node:stream/consumers';
import { Option } from 'commander';
import type { Command } from 'commander';
import { readTextFile, textOf } from '../../host/text-file.ts';
import { WrongCall } from '../terminal/arguments.ts';

export interface TokenFlags {
  readonly token?: string;
  readonly tokenFile?: string;
}

export const addTokenFlags = (command: Command): Command =>
  command
    .addOption(new Option('--token <token>', 'a join token from `shoal token create`').env('SHOAL_TOKEN'))
    .option('--token-file <file>', 'read the token from this file; - is standard input');

export async function givenToken({ token, tokenFile }: TokenFlags): Promise<string> {
  if (tokenFile !== undefined)
    return (
      tokenFile === '-' ? textOf(await buffer(process.stdin), 'the standard input') : readTextFile(tokenFile)
    ).trim();
  if (token === undefined)
    throw new WrongCall('joining needs a token: pass --token or --token-file, or set SHOAL_TOKEN');
  return token.trim();
}
