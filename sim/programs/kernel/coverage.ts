// NODE_V8_COVERAGE for programs. Each start of a program writes a file of its own, and tools such as c8 add them up.

import { randomUUID } from 'node:crypto';
import { accessSync, constants, mkdirSync } from 'node:fs';
import { resolve } from 'node:path';
import { messageOf } from '../../../sdk/environment.ts';
import { BadInput } from '../../world/artefact.ts';

/** A path for a new file of coverage. Undefined unless coverage is wanted. */
export function newCoverageFile(): string | undefined {
  const folder = process.env['NODE_V8_COVERAGE'];
  if (!folder) return undefined;
  try {
    mkdirSync(folder, { recursive: true });
    accessSync(folder, constants.W_OK);
  } catch (error) {
    throw new BadInput(`cannot write to NODE_V8_COVERAGE: ${messageOf(error)}`);
  }
  return resolve(folder, `coverage-${randomUUID()}.json`);
}
