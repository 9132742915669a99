// Keeps stored variables from selecting a deployer's private files. Whoever can store a variable could otherwise have
// an administrator's next deployment copy any file into the project's Secrets or images.

import { realpathSync } from 'node:fs';
import { dirname, isAbsolute, join, relative, resolve, sep, basename } from 'node:path';
import { at, fieldsOf, listAt, textAt } from '../../../../cluster/objects/fields.ts';
import { interpolate, namesIn, valueIn } from '../translate/interpolation.ts';
import type { Values } from '../translate/interpolation.ts';
import { templatesIn } from './usage.ts';

export interface PathTemplate {
  /** Where it is in the file. */
  readonly key: string;
  readonly template: string;
  /** What it is relative to, from the project's folder. */
  readonly base?: string;
  /** For a mount, its service. */
  readonly mountedBy?: string;
}

/** The paths that have variables, in a file that isn't interpolated. */
export function pathTemplatesIn(file: unknown): PathTemplate[] {
  const under = (key: string, value: unknown, more = {}): PathTemplate[] =>
    templatesIn(value).map((template) => ({ key, template, ...more }));
  const ofFiles = ['secrets', 'configs'].flatMap((key) =>
    Object.entries(fieldsOf(at(file, key))).flatMap(([name, source]) => under(`${key}.${name}`, at(source, 'file'))),
  );
  const ofServices = Object.entries(fieldsOf(at(file, 'services'))).flatMap(([name, service]) => {
    const build = at(service, 'build');
    const context = typeof build === 'string' ? build : textAt(build, 'context');
    const { dockerfile, additional_contexts: contexts, ssh, cache_from: from, cache_to: to } = fieldsOf(build);
    const sources = listAt(service, 'volumes').map((mount) => at(mount, 'source') ?? mount);
    return [
      ...under(`services.${name}.volumes`, sources, { mountedBy: name }),
      ...under(`services.${name}.env_file`, at(service, 'env_file')),
      ...under(`services.${name}.label_file`, at(service, 'label_file')),
      ...under(`services.${name}.build`, [context, contexts, ssh, from, to]),
      ...under(`services.${name}.build`, dockerfile, { base: context }),
    ];
  });
  return [...ofFiles, ...ofServices];
}

export interface Selection {
  readonly directory: string;
  /** The variables' values with the stored ones, and without. */
  readonly values: Values;
  readonly own: Values;
}

export interface OutsidePath extends PathTemplate {
  readonly path: string;
  readonly variables: readonly string[];
}

/** The paths that lead out of the project's folder, and that the deployer's own variables wouldn't select. */
export function outsidePaths(templates: readonly PathTemplate[], { directory, values, own }: Selection): OutsidePath[] {
  return templates.flatMap((each) => {
    const variables = namesIn(each.template).filter((name) => valueIn(values, name) !== valueIn(own, name));
    if (variables.length === 0) return [];
    const text = interpolate(each.template, values);
    const base = resolve(directory, interpolate(each.base ?? '', values));
    // A text may hold several paths, as in `PATH:TARGET`, `id=PATH` and `type=local,dest=PATH`.
    const path = [text, ...text.split(':', 1), ...text.split(/[=,]/)].find((part) =>
      leadsOutside(part, base, directory),
    );
    return path === undefined ? [] : { ...each, path, variables };
  });
}

function leadsOutside(path: string, base: string, directory: string): boolean {
  if (path.startsWith('~') || /^(git@|(https?|git|ssh|file|oci-layout):)/.test(path)) return true;
  const fromProject = relative(withoutLinks(directory), withoutLinks(resolve(base, path)));
  return fromProject.split(sep)[0] === '..' || isAbsolute(fromProject);
}

function withoutLinks(path: string): string {
  try {
    return realpathSync(path);
  } catch {
    return dirname(path) === path ? path : join(withoutLinks(dirname(path)), basename(path));
  }
}
