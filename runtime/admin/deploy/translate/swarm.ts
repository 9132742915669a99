// What only Swarm gives a service: templates such as `{{.Node.Hostname}}`, and the names `tasks.SERVICE` and `STACK_SERVICE`.

import { fieldsOf } from '../../../../cluster/objects/fields.ts';
import {
  actionsIn,
  isKnownAction,
  placeholders,
  swarmTaskAnnotation,
} from '../../../../cluster/objects/records/projects/swarm-templates.ts';
import type { SwarmTask } from '../../../../cluster/objects/records/projects/swarm-templates.ts';
import { lackOf, mayUse, objectName } from './context.ts';
import type { ServiceContext } from './context.ts';
import { isGlobal, networkOwnerOf } from './project.ts';

export const isTemplate = (text: string | undefined): boolean => actionsIn(text ?? '').length > 0;

/** The pod's annotation, if the service has templates. `slot` is undefined if its replicas have no numbers. */
export function swarmTaskOf(context: ServiceContext, slot: number | undefined): Record<string, string> {
  const { name, service, project, surroundings } = context;
  const { environment = {}, hostname } = service;
  checkOtherKeys(context);
  warnOfNames(context);
  const texts = [
    ...Object.entries(environment).map(([key, value]) => [`environment.${key}`, value]),
    ['hostname', hostname],
  ];
  const templates = texts.filter((entry): entry is [string, string] => isTemplate(entry[1] ?? ''));
  for (const [key, text] of templates) {
    const obstacle = obstacleTo(context, actionsIn(text), slot);
    if (obstacle !== null) context.refuse(key, obstacle);
  }
  if (templates.length === 0) return {};
  const task: SwarmTask = {
    service: `${surroundings.projectName ?? project.name}_${name}`,
    slot: isGlobal(service) ? undefined : slot?.toString(),
    hostname: isTemplate(hostname) ? hostname : undefined,
  };
  return { [swarmTaskAnnotation]: JSON.stringify(task) };
}

/** It never quotes the text, which may hold a secret. */
function obstacleTo(context: ServiceContext, actions: readonly string[], slot: number | undefined): string | null {
  const { service, surroundings } = context;
  if (!mayUse(surroundings, 'swarm-names')) return `to fill in Swarm's template, ${lackOf('swarm-names')}`;
  if (!actions.every(isKnownAction))
    return `of Swarm's templates, only ${placeholders.map((each) => `{{${each}}}`).join(', ')} are filled in; for the text itself, write {{"{{"}} for {{`;
  if (networkOwnerOf(service) !== undefined) return "a service in another's pod can't have Swarm's templates";
  if (actions.includes('.Task.Slot') && slot === undefined && !isGlobal(service))
    return 'replicas have no numbers; use {{.Task.Name}}, or one service for each slot';
  return null;
}

const textsIn = (value: unknown): string[] =>
  typeof value === 'string' ? [value] : Object.values(typeof value === 'object' ? (value ?? {}) : {}).flatMap(textsIn);

function checkOtherKeys(context: ServiceContext): void {
  const { service, project } = context;
  const { environment: _environment, hostname: _hostname, logging: _logging, volumes, ...others } = fieldsOf(service);
  const declared = service.volumes?.map(({ source = '' }) => project.volumes?.[source]);
  if (textsIn([volumes, declared]).some(isTemplate))
    context.refuse('volumes', "Swarm's templates can't choose a volume or a path; name it, with one service for each");
  for (const [key, value] of Object.entries(others))
    if (key !== 'ownVolumes' && textsIn(value).some(isTemplate))
      context.warn(key, 'as in Swarm, a template is filled in only in `environment` and `hostname`');
}

/** Cluster DNS answers these names by itself, but only on Shoal, and only by the name of the project's namespace. */
function warnOfNames(context: ServiceContext): void {
  const { service, project, surroundings } = context;
  const stack = surroundings.projectName ?? project.name;
  const isServed = mayUse(surroundings, 'swarm-names');
  const words = new Set(
    textsIn([service.environment, service.entrypoint, service.command]).flatMap((text) => text.split(/[^\w.-]+/)),
  );
  for (const name of Object.keys(project.services)) {
    const ofStack = [`${stack}_${name}`, `tasks.${stack}_${name}`];
    const unknown = isServed
      ? ofStack.filter(() => objectName(stack) !== objectName(project.name))
      : [`tasks.${name}`, ...ofStack];
    for (const word of unknown.filter((each) => words.has(each)))
      context.warn(
        '',
        `the name ${word} won't resolve${isServed ? '' : `, since ${lackOf('swarm-names')}`}; write ${name}`,
      );
  }
}
