// `--run-images`: gets a scenario's images ready once, so that all of a command's runs have the same ones.

import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { parseImageName } from '../../../../cluster/objects/records/images/image-name.ts';
import { messageOf } from '../../../../sdk/environment.ts';
import { ownArchitecture } from '../../../programs/images/architecture.ts';
import type { LinuxImage } from '../../../programs/images/image.ts';
import type { LinuxSetup } from '../../../programs/linux/container.ts';
import { BadInput } from '../../../world/artefact.ts';
import type { Scenario } from '../../file/load.ts';
import type { ImageRule } from '../../file/schema.ts';
import { usedImages, withSeeds } from './used-images.ts';
import { patternOf, sourceRuleOf } from '../../file/image-names.ts';

export type { LinuxSetup };

/** Rejects with `BadInput` if an image is missing, or if this computer can't run images. */
export async function withImagesIf(runImages: boolean | undefined, scenario: Scenario): Promise<Scenario> {
  if (runImages !== true) {
    requireFlagIfNeeded(scenario);
    return scenario;
  }
  const { kindOfComputer, requireSupervisor } = await import('../../../programs/linux/computer.ts');
  const supervisor = await requireSupervisor();
  const used = usedImages(withSeeds(scenario));
  const names = used.filter((name) => sourceRuleOf(scenario.images, name)?.program === undefined);
  // Unpacking is slow, so every missing image is reported before it begins.
  const rules = new Map(names.map((name) => [name, sourceRuleOf(scenario.images, name)]));
  const found = await mapImages(scenario, rules, (rule, name) => find(name, rule, scenario.baseDir));
  const images = await mapImages(scenario, found, (unpack) => unpack());
  const isAsUnderDocker = scenario.containerFiles === 'docker';
  const { cpus = 1, isOldFailure } = scenario;
  // Its variable moves the stack, which could change an old failure's run.
  const canStopFaults = !isOldFailure;
  const computer = { computer: kindOfComputer(), architecture: ownArchitecture() };
  return withImages(scenario, { supervisor, ...computer, images, isAsUnderDocker, cpus, canStopFaults });
}

/** Rejects with the errors of all images at once. */
async function mapImages<From, To>(
  scenario: Scenario,
  byName: ReadonlyMap<string, From>,
  convert: (value: From, name: string) => Promise<To>,
): Promise<Map<string, To>> {
  const results = new Map<string, To>();
  const mistakes: string[] = [];
  for (const [name, value] of byName) {
    try {
      results.set(name, await convert(value, name));
    } catch (error) {
      const rule = sourceRuleOf(scenario.images, name);
      const place = rule === undefined ? '' : `${scenario.locate(['images', scenario.images.indexOf(rule)])}: `;
      mistakes.push(`${place}can't get the image ${name}: ${messageOf(error)}`);
    }
  }
  if (mistakes.length > 0) throw new BadInput([...mistakes, ...unmatchedRules(scenario)].join('\n'));
  return results;
}

function unmatchedRules(scenario: Scenario): string[] {
  const names = usedImages(scenario);
  return scenario.images.flatMap(({ match }, index) => {
    if (names.some((name) => patternOf(match).matches(name))) return [];
    return `${scenario.locate(['images', index])}: "${match}" matches none of the images ${names.join(', ')}`;
  });
}

/** For another thread, or for a variant of the scenario whose images these are. */
export const withImages = (scenario: Scenario, linux: LinuxSetup | undefined): Scenario =>
  linux === undefined ? scenario : { ...withSeeds(scenario), runsPrograms: true, linux };

/** Returns a function that unpacks it. */
async function find(name: string, rule: ImageRule | undefined, baseDir: string): Promise<() => Promise<LinuxImage>> {
  const { imageOfExecutable } = await import('../../../programs/images/executable.ts');
  if (rule?.executable !== undefined) {
    const image = imageOfExecutable(rule.executable, baseDir);
    return async () => image;
  }
  const { findImage, imageAtPath } = await import('../../../programs/images/sources.ts');
  if (rule?.image === undefined) return findImage(name);
  const path = resolve(baseDir, rule.image);
  if (!existsSync(path)) throw new Error(`there is no archive or folder ${path}`);
  return () => imageAtPath(path, name);
}

/** Refuses a scenario that needs --run-images without it, since it would pass without running its code. */
export function requireFlagIfNeeded(scenario: Scenario): void {
  const { linux, images, recorded, testTemplate, suite, crashStates, locate } = scenario;
  if (linux !== undefined) return;
  const advice = 'pass --run-images to `shoal sim run`, `explore` or `shrink`, or `runImages: true` to the library';
  if (recorded?.images !== undefined)
    throw new BadInput(`${locate(['recorded'])}: this failure needs its images; ${advice}`);
  if (suite !== undefined) throw new BadInput(`${locate(['exitCodeFrom'])}: it needs its images; ${advice}`);
  if (testTemplate !== undefined) throw new BadInput(`${locate(['testTemplate'])}: it needs its images; ${advice}`);
  if (crashStates !== undefined) throw new BadInput(`${locate(['crashStates'])}: it needs its images; ${advice}`);
  const index = images.findIndex(({ image, executable }) => (image ?? executable) !== undefined);
  if (index >= 0) throw new BadInput(`${locate(['images', index])}: this rule names Linux programs; ${advice}`);
}

/** An upgrade from one such tag to the next would test nothing. */
export function sameImageWarnings({ linux, images, locate }: Scenario): string[] {
  const all = [...(linux?.images ?? [])];
  return images.flatMap((rule, index) => {
    if (rule.image === undefined) return [];
    const matched = all.filter(([name]) => sourceRuleOf(images, name) === rule);
    const groups = Map.groupBy(matched, ([name, { digest }]) => `${parseImageName(name)?.repository} ${digest}`);
    return [...groups.values()]
      .filter((group) => group.length > 1)
      .map((group) => group.map(([name]) => name).join(' and '))
      .map((names) => `${locate(['images', index])}: ${names} ran the same image; give each tag its own rule`);
  });
}
