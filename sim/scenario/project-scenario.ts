// A compose project with a test template can be named in place of a scenario.

import { basename, resolve } from 'node:path';
import type { ScenarioInput } from './schema.ts';
import { isDirectory } from '../../runtime/host/ownership.ts';

/** `path` is the project's folder or its compose file. The scenario has no faults. */
export function projectScenario(path: string): ScenarioInput {
  return { name: basename(resolve(path)), duration: '30s', nodes: [], compose: path, testTemplate: true };
}

export const fileOrProject = (path: string): string | ScenarioInput =>
  isDirectory(path) ? projectScenario(path) : path;
