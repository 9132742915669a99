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
import { portRunsIn, spanText } from '../../../../cluster/objects/values/port-ranges.ts';
import { findIn, isOurs } from '../live/installed.ts';
import { objectName } from '../translate/context.ts';
import type { Manifest } from '../translate/context.ts';
import { isOnLoopback } from '../translate/loopback.ts';
import type { Project } from '../translate/project.ts';
import type { Unit } from '../translate/workload.ts';
import { lastPortOf, portsBehind } from '../../../../cluster/objects/network/port-ranges.ts';

type Objects = readonly (KubeObject | Manifest)[];

export const balancersIn = (objects: Objects): Service[] =>
  (objects as readonly Service[]).filter((each) => isOurs(each) && at(each, 'spec.type') === 'LoadBalancer');

/** By port, such as `25/TCP`. A later object wins. */
function audiencesIn(objects: Objects): ReadonlyMap<string, Audience> {
  return new Map(
    balancersIn(objects).flatMap((service) =>
      (service.spec.ports ?? []).flatMap((port) => {
        const audience = audienceOf(service, port);
        return portsBehind(service, nameOfPort(port)).map((name) => [name, audience] as const);
      }),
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
      const lastPort = lastPortOf(service, nameOfPort(port));
      const subject =
        lastPort === undefined
          ? `port ${spelled(port)} admits`
          : `ports ${port.port}-${spelled({ ...port, port: lastPort })} admit`;
      const isKnown = portsBehind(service, nameOfPort(port)).every((name) => before.get(name) === audience);
      return { text: `${subject} ${clients}`, isKnown };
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
    const closed = balancersIn(network).flatMap((service) =>
      portsFor(service, 'private').flatMap((port) => portsBehind(service, nameOfPort(port))),
    );
    const byName = Map.groupBy(
      entries.filter(({ host_ip: ip = '' }) => !isOnLoopback(ip)),
      ({ published = '', protocol = 'tcp' }) => `${Number.parseInt(published, 10)}/${protocol.toUpperCase()}`,
    );
    const refused = closed.flatMap((portName) => {
      const own = byName.get(portName) ?? [];
      const wasOpen = before.get(portName) === 'oldDefault' && !own.some(({ host_ip: ip }) => ip);
      if (!wasOpen && levelSupports(level, 'private-ports')) return [];
      const port = Number.parseInt(portName, 10);
      return { port, target: own[0]?.target ?? port, suffix: portName.endsWith('/UDP') ? '/udp' : '', wasOpen };
    });
    return portRunsIn(refused, ({ port, target, suffix, wasOpen }) => `${target - port} ${suffix} ${wasOpen}`).map(
      (run) => {
        const [{ port, target, suffix, wasOpen }] = run;
        const span = spanText(port, run.length);
        const entry = `${span}:${spanText(target, run.length)}${suffix}`;
        return wasOpen
          ? `services.${name}.ports: ${span}${suffix} has been open to everyone, which is no longer the default; ` +
              `write "0.0.0.0:${entry}" to keep that, or any private address, as in "10.0.0.1:${entry}", for private networks only`
          : `services.${name}.ports: to keep ${span}${suffix} private, the cluster needs ${neededLevel('private-ports')}`;
      },
    );
  });
}

/**
 * A load balancer of an earlier release, changed so that it opens no port which is private among the `present` objects.
 * The old default keeps only the ports that it has there.
 */
export function narrowedTo(present: Objects, service: Service): Service {
  const now = audiencesIn(present);
  const nowOf = (port: ServicePort): Audience | undefined => now.get(nameOfPort(port));
  const isPartlyPrivate = (port: ServicePort): boolean =>
    portsBehind(service, nameOfPort(port)).some((name) => now.get(name) === 'private');
  const old = portsFor(service, 'oldDefault');
  const open = [
    ...portsFor(service, 'public').filter((port) => !isPartlyPrivate(port)),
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
