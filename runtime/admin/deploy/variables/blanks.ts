// Finds the unset variables that would give a service an empty value for the first time.

import { resolve } from 'node:path';
import { at, fieldsOf } from '../../../../cluster/objects/fields.ts';
import { readEnvTemplates } from '../compose/env-files.ts';
import { workloadsIn } from '../live/installed.ts';
import type { Request } from '../request.ts';
import { objectName } from '../translate/context.ts';
import { containerNamed, environmentOf, inputsOf } from '../translate/inputs.ts';
import type { Inputs } from '../translate/inputs.ts';
import { interpolate, valueIn } from '../translate/interpolation.ts';
import type { Values } from '../translate/interpolation.ts';
import { hookOwnerOf } from '../translate/project.ts';
import type { ServiceUsage, Usage } from '../translate/usage.ts';
import { envFileTemplatesOf } from './imported-files.ts';
import type { Comparison, Vanishing } from './vanishing.ts';

/** A one-off command may get its values from --env, and runs none of its service's hooks. */
export async function newBlanks(
  { compose, project, services, oneOff }: Request,
  comparison: Comparison,
): Promise<Vanishing[]> {
  const { usage } = comparison;
  if (usage.blank.length === 0) return [];
  const file = await compose.templates().catch(() => null);
  const found: Vanishing[] = [];
  for (const service of services) {
    const owner = hookOwnerOf(project.services[service]) ?? service;
    const own = usage.services.get(service);
    if (own === undefined || owner === oneOff) continue;
    const paths = envFileTemplatesOf(fieldsOf(at(file, 'services'))[service]).map((template) =>
      resolve(compose.directory, interpolate(template, usage.values)),
    );
    const lines = Object.entries(await readEnvTemplates(paths)).filter(
      ([name]) => own.listed?.includes(name) !== true && !usage.stored.includes(name),
    );
    const variables = blanksOf(comparison, { service, owner, own, lines: Object.fromEntries(lines) });
    found.push(...[...new Set(variables)].map((variable) => ({ variable, service, effect: 'newBlank' as const })));
  }
  return found;
}

interface Candidate {
  readonly service: string;
  /** The service itself, or the one whose hook it is. */
  readonly owner: string;
  readonly own: ServiceUsage;
  /** The lines of its env files that reach the container, before variables are filled in. */
  readonly lines: Values;
}

function blanksOf({ usage, plan, installed, before }: Comparison, { service, owner, own, lines }: Candidate): string[] {
  const containerIn = (workloads: readonly unknown[], name: string): unknown =>
    workloads.map((workload) => containerNamed(workload, objectName(name))).find(Boolean);
  const blanksInAll = (texts: readonly string[]): string[] => texts.flatMap((text) => blanksIn(text, usage));
  const deployed = [...before.map(({ workload }) => workload), ...workloadsIn(installed)];
  // A new hook inherits its service's variables, and so the consent.
  const predecessor = [service, owner].find((name) => containerIn(deployed, name) !== undefined);
  if (predecessor === undefined) return blanksInAll([...own.texts, ...Object.values(lines)]);

  // Only what the record covers can be known to be new.
  const inputs = inputsOf(before, objectName(predecessor), installed);
  if (inputs === undefined) return [];
  const planned = plan.units.map(({ workload }) => workload);
  const secrets = plan.units.flatMap((unit) => unit.secrets);
  const old = environmentOf(containerIn(deployed, predecessor), installed) ?? {};
  const next = environmentOf(containerIn(planned, service), secrets) ?? {};
  const changed = (templates: Values): string[] =>
    Object.entries(templates).flatMap(([name, text]) => (valueIn(old, name) === valueIn(next, name) ? [] : text));
  // An older record has no words. A service that used no variables has no record, and so had none in its words.
  const hasRecord = before.some((unit) => valueIn(unit.inputs ?? {}, objectName(predecessor)) !== undefined);
  const words = hasRecord && inputs.words === undefined ? [] : wordsOf(own);
  const inFile = blanksInAll([...changed(own.environment), ...Object.values(own.files), own.password ?? '', ...words]);
  const inEnvFiles = blanksInAll(changed(lines)).filter((name) => inputs.blank?.includes(name) !== true);
  const known = [...Object.keys(inputs.values), ...(inputs.stored ?? []), ...blanksInAll(textsOf(inputs))];
  return [...inFile, ...inEnvFiles].filter((name) => !known.includes(name));
}

const wordsOf = ({ command, healthcheck, scheduled = [] }: ServiceUsage): string[] => [
  ...command,
  ...healthcheck,
  ...scheduled,
];

const textsOf = ({ environment, files, password = '', words = [] }: Inputs): string[] => [
  ...Object.values(environment),
  ...Object.values(files),
  password,
  ...words,
];

/** The unset variables that the text takes without a default. Those in a default that doesn't apply don't count. */
function blanksIn(text: string, { blank, values }: Usage): string[] {
  const marked = text.replaceAll(/\$\$|\$(\w+)|\$\{(\w+)\}/g, (reference, bare?: string, braced?: string) => {
    const name = bare ?? braced ?? '';
    return blank.includes(name) && valueIn(values, name) === undefined ? `\0${name}\0` : reference;
  });
  const result = interpolate(marked, values);
  return blank.filter((name) => result.includes(`\0${name}\0`));
}
