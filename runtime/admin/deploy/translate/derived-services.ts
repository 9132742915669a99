// Turns Compose's `pre_start` hooks and `jobs` into services, as soon as a project is read. Their images, variables,
// files and volumes then need no code of their own. It takes a project whose variables aren't filled in, too.

import { canonicalText } from '../../../../cluster/canonical.ts';
import { at, fieldsOf, listAt, textAt } from '../../../../cluster/objects/fields.ts';
import { imageNameOf, isJob } from './project.ts';
import type { ComposeService, Project } from './project.ts';

type Entry = readonly [name: string, service: ComposeService];

export function withDerivedServices(project: Project): Project {
  const { services = {}, ...rest } = withJobsAsServices(project);
  const entries = Object.entries(services).flatMap((entry) => withHooks({ ...rest, services }, entry));
  return { ...rest, services: Object.fromEntries(entries) };
}

/** A job is a service without replicas, of which `run` and schedules make copies. The result is a valid compose file. */
export function withJobsAsServices({ jobs, ...project }: Project): Project {
  const entries = Object.entries(jobs ?? {}).map(([name, { triggers = {}, name: _name, ...job }]): Entry => [
    name,
    { ...job, deploy: { replicas: 0 }, 'x-shoal-job': triggers },
  ]);
  return { ...project, services: { ...project.services, ...Object.fromEntries(entries) } };
}

/** Compose prints a job's `env_file` and `label_file` unread. `print` has it read them as a service's. */
export async function withJobFilesRead(project: Project, print: (file: object) => Promise<Project>): Promise<Project> {
  const unread = Object.entries(project.services).flatMap(([name, service]) => {
    const { env_file, label_file, environment, labels } = fieldsOf(service);
    if (!isJob(service) || (env_file ?? label_file) === undefined) return [];
    return [[name, { image: 'job', env_file, label_file, environment, labels }]];
  });
  if (unread.length === 0) return project;
  const read = await print({ name: project.name, services: Object.fromEntries(unread) });
  const entries = Object.entries(project.services).map(([name, service]) => {
    if (!Object.hasOwn(read.services, name)) return [name, service];
    const { env_file: _variables, label_file: _labels, ...rest } = fieldsOf(service);
    const { environment, labels } = read.services[name] ?? {};
    return [name, { ...rest, environment, labels }];
  });
  return { ...project, services: Object.fromEntries(entries) };
}

/** Each hook is a one-off that waits for the one before it, and the service waits for the last. */
function withHooks(project: Project, [name, given]: Entry): Entry[] {
  const { pre_start: hooks, ...service } = given ?? {};
  if (!hooks?.length) return [[name, given]];
  const names = hooks.map((_hook, index) => `${name}-pre-start-${index + 1}`);
  // The translation refuses the hooks that are left.
  if (names.some((each) => Object.hasOwn(project.services, each))) return [[name, given]];
  const after = (index: number): ComposeService['depends_on'] & object => {
    const previous = names[index - 1];
    return { ...service.depends_on, ...(previous && { [previous]: { condition: 'service_completed_successfully' } }) };
  };
  const { placement, replicas = service.scale } = service.deploy ?? {};
  const oneOffs = hooks.map(({ per_replica: isPerReplica, ...hook }, index): Entry => [
    names[index] ?? '',
    {
      ...hookSpecOf(service, hook),
      image: hook.image ?? imageNameOf(project, name),
      // The name that Compose makes up for a build must never be pulled: anybody may have it in a registry.
      ...((hook.image ?? service.image) === undefined && { pull_policy: 'build' }),
      ...(service.profiles && { profiles: service.profiles }),
      depends_on: after(index),
      deploy: { ...(placement && { placement }), ...(replicas === 0 && { replicas }) },
      'x-shoal-hook': { service: name, isPerReplica },
    },
  ]);
  return [...oneOffs, [name, { ...service, depends_on: after(hooks.length) }]];
}

/** What a hook doesn't inherit: the keys outside Compose's container specification, and the service's identity. */
const ofServiceOnly = new Set(
  `attach build container_name depends_on deploy develop expose extends external_links healthcheck hostname label_file
  labels links ports post_start pre_stop profiles provider restart scale stdin_open tty`.split(/\s+/),
);

/** Compose merges most keys itself, but not before version 5.8, and not while it leaves variables as they are. */
function hookSpecOf(service: ComposeService, hook: ComposeService): ComposeService {
  const own = Object.entries(hook).filter(([, value]) => value !== null);
  const merged = Object.entries({ ...service, ...Object.fromEntries(own) });
  const both = (key: string): unknown[] => [service, hook].flatMap((each) => listAt(each, key));
  function valueOf(key: string, value: unknown): unknown {
    switch (key) {
      case 'environment':
        return { ...variablesIn(service.environment), ...variablesIn(hook.environment) };
      case 'volumes':
        return distinctBy(both(key), (mount) => textAt(mount, 'target') || canonicalText(mount));
      case 'env_file':
      case 'secrets':
      case 'configs':
        return distinctBy(both(key), canonicalText);
      case 'networks':
        // With the service's aliases, the hook would get its requests.
        return Object.fromEntries(Object.keys(fieldsOf(value)).map((network) => [network, null]));
      default:
        return value;
    }
  }
  const kept = merged.filter(([key]) => !ofServiceOnly.has(key) && !key.startsWith('x-'));
  const scratch = at(service, 'x-shoal.scratch');
  return {
    ...Object.fromEntries(kept.map(([key, value]) => [key, valueOf(key, value)])),
    ...(scratch !== undefined && { 'x-shoal': { scratch } }),
  };
}

/** Takes a map, or a list of `NAME=VALUE`. */
function variablesIn(given: unknown): Readonly<Record<string, unknown>> {
  if (!Array.isArray(given)) return fieldsOf(given);
  const entries = given.map((entry) => String(entry).split(/=(.*)/s));
  return Object.fromEntries(entries.map(([name, value = null]) => [name, value]));
}

/** A later item wins. */
const distinctBy = (items: readonly unknown[], keyOf: (item: unknown) => string): unknown[] => [
  ...new Map(items.map((item) => [keyOf(item), item])).values(),
];
