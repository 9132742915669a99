// Who may connect to a project's published ports: what a plan says of that, and what keeps it from changing unasked.

import { levelSupports, neededLevel } from '../../../../cluster/features.ts';
import { at, withAt } from '../../../../cluster/objects/fields.ts';
import {
  audienceOf,
  oldPublicPortsAnnotation,
  portListText,
  portsFor,
  publicPortsAnnotation,
} from '../../../../cluster/objects/network/public-ports.ts';
import type { Audience } from '../../../../cluster/objects/network/public-ports.ts';
import { sourceRangesOf } from '../../../../cluster/objects/network/service-annotations.ts';
import { nameOfPort } from '../../../../cluster/objects/network/service-claims.ts';
import type { KubeObject, Service, ServicePort } from '../../../../cluster/objects/types.ts';
import { findIn, isOurs } from '../live/installed.ts';
import { objectName } from '../translate/context.ts';
import type { Manifest } from '../translate/context.ts';
import { isOnLoopback } from '../translate/loopback.ts';
import type { Project } from '../translate/project.ts';
import type { Unit } from '../translate/workload.ts';

type Objects = readonly (KubeObject | Manifest)[];

export const balancersIn = (objects: Objects): Service[] =>
  (objects as readonly Service[]).filter((each) => isOurs(each) && at(each, 'spec.type') === 'LoadBalancer');

/** By port, such as `25/TCP`. A later object wins. */
function audiencesIn(objects: Objects): ReadonlyMap<string, Audience> {
  return new Map(
    balancersIn(objects).flatMap((service) =>
      (service.spec.ports ?? []).map((port) => [nameOfPort(port), audienceOf(service, port)] as const),
    ),
  );
}

/** As a compose file spells it, such as `53/udp`. */
const spelled = ({ port, protocol }: ServicePort): string => (protocol === 'UDP' ? `${port}/udp` : `${port}`);

export const howToOpen = 'put 0.0.0.0: before it in the compose file';

/** One line for each of the unit's ports. `known` are those whose audience stays. */
export function portLines(unit: Unit, installed: Objects): { all: string[]; known: string[] } {
  const before = audiencesIn(installed);
  const isOnHost = at(unit.workload, 'spec.template.spec.hostNetwork') === true;
  const lines = balancersIn(unit.network).flatMap((service) => {
    // Ranges that were added with kubectl outlast a deployment.
    const live = findIn(balancersIn(installed), service);
    const ranges = live === undefined ? [] : sourceRangesOf(live);
    return (service.spec.ports ?? []).map((port) => {
      const audience = ranges.length > 0 ? 'listed' : audienceOf(service, port);
      const clients = isOnHost ? "whomever its node's firewall admits" : clientsText(audience, ranges);
      return { text: `port ${spelled(port)} admits ${clients}`, isKnown: before.get(nameOfPort(port)) === audience };
    });
  });
  return { all: lines.map(({ text }) => text), known: lines.filter(({ isKnown }) => isKnown).map(({ text }) => text) };
}

function clientsText(audience: Audience, ranges: readonly string[]): string {
  if (audience === 'private') return `only private networks, nodes and pods; to admit everyone, ${howToOpen}`;
  return audience === 'listed' ? `only ${ranges.join(', ')}, its Service's source ranges` : 'everyone';
}

export interface PortCheck {
  readonly project: Project;
  readonly units: readonly Unit[];
  /** The objects of the last deployment, and after them those in the cluster. */
  readonly known: Objects;
  readonly level: number;
}

/** Refuses to close a port that the old default has opened, unless the file asks for that. */
export function portRefusals({ project, units, known, level }: PortCheck): string[] {
  const before = audiencesIn(known);
  return Object.entries(project.services).flatMap(([name, { ports: entries = [] }]) => {
    const network = units.filter((unit) => unit.name === objectName(name)).flatMap((unit) => unit.network);
    return balancersIn(network)
      .flatMap((service) => portsFor(service, 'private'))
      .flatMap((port) => {
        const own = entries.filter(
          ({ published = '', protocol = 'tcp', host_ip: ip = '' }) =>
            `${Number.parseInt(published, 10)}/${protocol.toUpperCase()}` === nameOfPort(port) && !isOnLoopback(ip),
        );
        const entry = `${port.port}:${spelled({ ...port, port: own[0]?.target ?? port.port })}`;
        if (before.get(nameOfPort(port)) === 'oldDefault' && !own.some(({ host_ip: ip }) => ip))
          return (
            `services.${name}.ports: ${spelled(port)} has been open to everyone, which is no longer the default; ` +
            `write "0.0.0.0:${entry}" to keep that, or any private address, as in "10.0.0.1:${entry}", for private networks only`
          );
        if (levelSupports(level, 'private-ports')) return [];
        return `services.${name}.ports: to keep ${spelled(port)} private, the cluster needs ${neededLevel('private-ports')}`;
      });
  });
}

/**
 * A load balancer of an earlier release, changed so that it opens no port which is private among the `present` objects.
 * The old default keeps only the ports that it has there.
 */
export function narrowedTo(present: Objects, service: Service): Service {
  const now = audiencesIn(present);
  const nowOf = (port: ServicePort): Audience | undefined => now.get(nameOfPort(port));
  const old = portsFor(service, 'oldDefault');
  const open = [
    ...portsFor(service, 'public').filter((port) => nowOf(port) !== 'private'),
    ...old.filter((port) => nowOf(port) === 'public'),
  ];
  const stillOld = old.filter((port) => nowOf(port) === 'oldDefault');
  const { [oldPublicPortsAnnotation]: _, ...others } = service.metadata.annotations ?? {};
  return withAt(service, 'metadata.annotations', {
    ...others,
    [publicPortsAnnotation]: portListText(open),
    ...(stillOld.length > 0 && { [oldPublicPortsAnnotation]: portListText(stillOld) }),
  });
}

/** The units of an earlier release, with their load balancers narrowed to the `present` objects. */
export function withoutReopening(units: readonly Unit[], present: Objects): Unit[] {
  const narrowed = (service: Service): Manifest => narrowedTo(present, service) as unknown as Manifest;
  return units.map((unit) => ({
    ...unit,
    network: unit.network.map((object) => balancersIn([object]).map(narrowed)[0] ?? object),
  }));
}
