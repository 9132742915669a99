// A compose project with a test template can be named in place of a scenario.

import { existsSync, statSync } from 'node:fs';
import { basename, resolve } from 'node:path';
import type { ScenarioInput } from './schema.ts';

export const isFolder = (path: string): boolean => existsSync(path) && statSync(path).isDirectory();

/** `path` is the project's folder or its compose file. The scenario has no faults. */
export function projectScenario(path: string): ScenarioInput {
  return { name: basename(resolve(path)), duration: '30s', nodes: [], compose: path, testTemplate: true };
}

export const fileOrProject = (path: string): string | ScenarioInput => (isFolder(path) ? projectScenario(path) : path);
