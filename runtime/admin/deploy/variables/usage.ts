// Finds where a compose file uses variables, and which values they have for this command.

import { posix } from 'node:path';
import { at, fieldsOf, listAt, textAt } from '../../../../cluster/objects/fields.ts';
import type { Compose } from '../compose/compose.ts';
import { namesIn } from '../translate/interpolation.ts';
import type { Values } from '../translate/interpolation.ts';
import type { ServiceUsage, Usage } from '../translate/usage.ts';

export async function usageOf(compose: Compose): Promise<Usage> {
  const blank = await compose.blankVariables();
  const file = await compose.templates().catch(async () => guessTemplates(await compose.read(), blank));
  const services = servicesUsageIn(file);
  const names = [...services.values()].flatMap(({ texts }) => texts.flatMap(namesIn));
  const stored = Object.keys(compose.stored?.values ?? {});
  return { services, values: await compose.valuesOf([...new Set(names)]), blank, stored };
}

export const servicesUsageIn = (file: unknown): Usage['services'] =>
  new Map(Object.entries(fieldsOf(at(file, 'services'))).map(([name, each]) => [name, serviceUsage(file, each)]));

/** The variables that select an image of this file, which isn't interpolated. */
export const imageVariablesIn = (file: unknown): string[] =>
  Object.values(fieldsOf(at(file, 'services'))).flatMap((service) => namesIn(textAt(service, 'image')));

/** Compose can't print some files without their values. Most services give a variable its own name. */
function guessTemplates(project: unknown, blank: readonly string[]): unknown {
  const services = Object.entries(fieldsOf(at(project, 'services'))).map(([name, service]) => {
    const given = fieldsOf(at(service, 'environment'));
    const environment = blank
      .filter((each) => Object.hasOwn(given, each))
      .map((each) => (given[each] === '' ? `${each}=\${${each}}` : each));
    return [name, { environment }];
  });
  return { services: Object.fromEntries(services) };
}

function serviceUsage(file: unknown, service: unknown): ServiceUsage {
  const { build: _build, develop: _develop, environment: given, ...rest } = fieldsOf(service);
  const environment = environmentIn(given);
  const files = filesIn(file, service);
  const volumes = listAt(service, 'volumes').map((mount) => fieldsOf(at(file, 'volumes'))[textAt(mount, 'source')]);
  return {
    environment: withVariables(environment),
    files: withVariables(files),
    password: templatesIn(at(service, 'x-shoal.password'))[0],
    command: templatesIn([rest['entrypoint'], rest['command']]),
    healthcheck: templatesIn(at(service, 'healthcheck.test')),
    hooks: templatesIn([
      rest['post_start'],
      rest['pre_stop'],
      at(service, 'x-shoal.backup.before'),
      at(service, 'x-shoal.backup.after'),
    ]),
    scheduled: templatesIn(Object.values(fieldsOf(at(service, 'x-shoal.schedule'))).map((each) => at(each, 'command'))),
    texts: templatesIn([rest, environment, files, volumes]),
    identity: templatesIn(
      ['image', 'ports', 'expose', 'x-shoal.domain', 'x-shoal.path', 'x-shoal.port'].map((path) => at(service, path)),
    ),
    listed: rest['env_file'] === undefined ? undefined : Object.keys(environment),
  };
}

/** Takes a list or a map. A name without a value passes on the variable of that name. */
function environmentIn(given: unknown): Values {
  const entries = Array.isArray(given)
    ? given.map((entry) => String(entry).split(/=(.*)/s))
    : Object.entries(fieldsOf(given));
  return Object.fromEntries(entries.map(([name, value]) => [name, String(value ?? `\${${name}-}`)]));
}

function filesIn(file: unknown, service: unknown): Values {
  const entries = ['secrets', 'configs'].flatMap((key) =>
    listAt(service, key).map((use) => {
      const name = typeof use === 'string' ? use : textAt(use, 'source');
      const source = fieldsOf(at(file, key))[name];
      const variable = textAt(source, 'environment');
      const target = posix.resolve(key === 'secrets' ? '/run/secrets' : '/', textAt(use, 'target') || name);
      return [target, variable === '' ? textAt(source, 'content') : `\${${variable}}`];
    }),
  );
  return Object.fromEntries(entries);
}

const hasVariables = (text: string): boolean => namesIn(text).length > 0;

const withVariables = (texts: Values): Values =>
  Object.fromEntries(Object.entries(texts).filter(([, text]) => hasVariables(text)));

/** The strings with variables, at any depth. */
export function templatesIn(value: unknown): string[] {
  if (typeof value === 'string') return hasVariables(value) ? [value] : [];
  return typeof value === 'object' && value !== null ? Object.values(value).flatMap(templatesIn) : [];
}
