// Saves failing scenarios as files.

import { accessSync, constants, existsSync, mkdirSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { messageOf } from '../../sdk/environment.ts';
import { scenarioYaml } from '../scenario/output/yaml.ts';
import type { ScenarioInput } from '../scenario/file/schema.ts';
import { BadInput } from '../world/artefact.ts';

export function saveScenario(scenario: ScenarioInput, file: string): void {
  try {
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, scenarioYaml(scenario, dirname(file)));
  } catch (error) {
    throw new BadInput(`cannot write ${file}: ${messageOf(error)}`);
  }
}

/** For a run that has failed without a crash, and so has no finding. Returns the file's name. */
export function saveOutput(text: string, folder: string): string {
  const file = join(folder, 'without-crash.log');
  try {
    mkdirSync(folder, { recursive: true });
    writeFileSync(file, text);
  } catch (error) {
    throw new BadInput(`cannot write ${file}: ${messageOf(error)}`);
  }
  return file;
}

/** Creates an empty file with the first free number, so that the findings of another search stay. */
export function reserveFile(folder: string): string {
  for (let number = 1; ; number += 1) {
    const file = join(folder, `${number}.yaml`);
    try {
      mkdirSync(folder, { recursive: true });
      writeFileSync(file, '', { flag: 'wx' });
      return file;
    } catch (error) {
      const { code, syscall } = error as NodeJS.ErrnoException;
      if (code !== 'EEXIST' || syscall === 'mkdir') throw new BadInput(`cannot write ${file}: ${messageOf(error)}`);
    }
  }
}

/** Fails before any run. */
export function checkTarget(file: string, out: string): void {
  if (!/\.ya?ml$/i.test(out)) throw new BadInput(`a scenario is saved as YAML, so ${out} must end in .yaml`);
  const idOf = (path: string): string | undefined => {
    try {
      const { dev, ino } = statSync(path);
      return `${dev} ${ino}`;
    } catch {
      return undefined;
    }
  };
  if (idOf(out) !== undefined && idOf(out) === idOf(file))
    throw new BadInput(`${out} is the scenario itself; save under another name`);
}

/** Fails before the search, and leaves no empty folder behind. */
export function checkFolder(folder: string): void {
  let existing = resolve(folder);
  while (!existsSync(existing)) existing = dirname(existing);
  try {
    accessSync(`${existing}/`, constants.W_OK);
  } catch (error) {
    throw new BadInput(`cannot save findings in ${folder}: ${messageOf(error)}`);
  }
}
