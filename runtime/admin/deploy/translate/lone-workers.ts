// Decides which services must never run twice. Compose never runs two containers of one replica, and a scheduler counts
// on that. A service that others call is better off overlapping its successor, and running on without a quorum.

import { numberAt } from '../../../../cluster/objects/fields.ts';
import { loneAnnotation } from '../../../../cluster/objects/records/applications/lone-workers.ts';
import { parseImageName } from '../../../../cluster/objects/records/images/image-name.ts';
import { liveWorkloadOf, mayUse, objectName } from './context.ts';
import type { ServiceContext } from './context.ts';
import { hostsIn, namesOf } from './named-hosts.ts';
import type { Reach } from './network.ts';
import { isGlobal, isJob } from './project.ts';
import type { ComposeService } from './project.ts';

/** `replicas` is undefined if the number that the cluster has stays. */
export function isLoneWorker(context: ServiceContext, reach: Reach, replicas: number | undefined): boolean {
  const { name, service, project, surroundings } = context;
  if (surroundings.isAsUnderDocker === true || isGlobal(service) || isJob(service)) return false;
  const count = replicas ?? numberAt(liveWorkloadOf(surroundings, name), 'spec.replicas') ?? 1;
  const mayRunTwice = count > 1 || (service.ownVolumes?.length ?? 0) > 1;
  if (mayRunTwice || service.deploy?.update_config?.order === 'start-first') return false;
  if (reach.ports.length > 0 || reach.webPort !== undefined) return false;
  const others = Object.entries({ ...surroundings.otherServices, ...project.services }).flatMap(([key, other]) =>
    key === name ? [] : other,
  );
  if (servesImagePorts(context, others)) return false;
  return !others.some(({ depends_on: needs = {} }) => Object.hasOwn(needs, name));
}

function servesImagePorts({ name, service, surroundings }: ServiceContext, others: readonly ComposeService[]): boolean {
  const imagePorts = surroundings.configOf?.(name)?.ports ?? [];
  if (imagePorts.length === 0) return false;
  return (
    !borrowsImage(service, others) || namesOf(name, service).some((host) => others.some((other) => calls(other, host)))
  );
}

/**
 * Whether it runs a program of its own in another service's image, whose ports then say nothing about it. A command
 * alone doesn't show that: a server such as Redis gets its flags that way.
 */
function borrowsImage(service: ComposeService, others: readonly ComposeService[]): boolean {
  if (!(service.command ?? service.entrypoint)) return false;
  const own = imageOriginsOf(service);
  return others.some((other) => imageOriginsOf(other).some((origin) => own.includes(origin)));
}

/** Whether its variables or command have this host, as the members of an etcd cluster have each other. */
function calls({ environment = {}, entrypoint, command }: ComposeService, name: string): boolean {
  // A whole word is more likely a subcommand, as in `celery worker`.
  const words = [...(entrypoint ?? []), ...(command ?? [])].filter((word) => word !== name);
  const settings = [...Object.values(environment), ...words];
  return settings.some((text) => hostsIn(String(text ?? '')).includes(objectName(name)));
}

/** Without the tag and the build's target, so that a worker stays lone while it is a version behind its server. */
function imageOriginsOf({ image, build }: ComposeService): string[] {
  return [
    ...(image === undefined ? [] : [parseImageName(image)?.repository ?? image]),
    ...(build === undefined ? [] : [JSON.stringify(build, ['context', 'dockerfile', 'dockerfile_inline'])]),
  ];
}

/** For the Deployment. Its pod template stays as it is, so a service that becomes lone, or ceases to be, isn't restarted. */
export const loneMarkOf = ({ surroundings }: ServiceContext, isLone: boolean): Record<string, string> =>
  isLone && mayUse(surroundings, 'lone-workers') ? { [loneAnnotation]: 'true' } : {};

/** Kubernetes doesn't know the mark, but can at least stop the old pod first, though before the new image is pulled. */
export const loneStrategyOf = ({ surroundings }: ServiceContext, isLone: boolean): object | undefined =>
  isLone && surroundings.isPortable ? { type: 'Recreate' } : undefined;
