// No program runs in a simulation, but its command often says what it waits for. This makes init containers, Jobs and
// probes wait for the Services that they name, so that a circle of them deadlocks as it would on a real cluster.

import { textAt } from '../../../../cluster/objects/fields.ts';
import { isActive } from '../../../../cluster/objects/kinds/pod-state.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import { matchesLabels } from '../../../../cluster/objects/selector.ts';
import type { Container, Pod, Service } from '../../../../cluster/objects/types.ts';
import type { ProbeAction } from '../../../../cluster/ports/probes.ts';
import { list } from '../../../../cluster/state/query.ts';
import { hostsInText } from '../../file/surroundings/addresses.ts';
import { dependsOnAnnotation, serviceResolver } from '../../file/surroundings/dependencies.ts';
import { containersOf, idOf, namespaceOf, pathOf, titleOf } from '../../file/surroundings/objects.ts';
import { isAvailable } from '../applications.ts';
import type { Cluster } from './cluster.ts';
import type { ProgramWait, Waits } from '../modelled-containers.ts';

const waitLoop = /\buntil\b|\bwhile\s+(!|\[)|wait-for|\s-wait\b/;
const mayGiveUp = /\bbreak\b|\bexit 0|\|\| *(true|:)/;
/** A script that waits for its own peers usually spares the first of them. */
const hasBranches = /\b(if|case)\s|\|\|(?! *exit 1)|\] *&&/;
const looksUp = /\b(nslookup|dig|getent)\b/;

export function createWaits(cluster: Cluster): Waits {
  let known = { release: cluster.release, serviceAt: serviceResolver([]) };

  /** Services count before they exist, because a hook may wait for one that comes after it. */
  function serviceAt(pod: Pod, host: string): Service | undefined {
    const { release } = cluster;
    if (known.release !== release) known = { release, serviceAt: serviceResolver(release.map(({ object }) => object)) };
    return known.serviceAt(namespaceOf(pod), host);
  }

  function missing(pod: Pod, hosts: readonly string[], script: string): Service | undefined {
    for (const host of hosts) {
      const service = serviceAt(pod, host);
      if (service?.spec?.selector === undefined) continue;
      if (matchesLabels(service.spec.selector, pod.metadata.labels) && hasBranches.test(script)) continue;
      if (!answers(cluster, service, host, looksUp.test(script))) return service;
    }
    return undefined;
  }

  return {
    beforeExit(pod, name) {
      const container = containersOf(pod.spec).find((each) => each.name === name);
      if (container === undefined) return undefined;
      const isMain = pod.spec.containers.includes(container);
      if (isMain && pod.spec.restartPolicy === 'Always') return undefined;
      if (isMain && isSidecar(pod, container))
        return { kind: 'never-exits', list: 'containers', text: `its container ${name} is a server, and never exits` };
      const script = expanded([...(container.command ?? []), ...(container.args ?? [])].join(' '), container);
      const hosts = [
        ...(waitLoop.test(script) && !mayGiveUp.test(script) ? hostsInText(script) : []),
        ...(isMain ? addressesOf(pod, container) : []),
      ];
      const service = missing(pod, hosts, script);
      return (
        service &&
        waitFor(service, `its ${isMain ? '' : 'init '}container ${name}`, isMain ? 'containers' : 'initContainers')
      );
    },
    inProbe(pod, name, action: ProbeAction) {
      const container = containersOf(pod.spec).find((each) => each.name === name);
      const script = action.type === 'exec' ? expanded(action.command.join(' '), container) : '';
      if (mayGiveUp.test(script) || !isActive(pod)) return undefined;
      const service = missing(pod, action.type === 'exec' ? hostsInText(script) : [action.host], script);
      return service && waitFor(service, `a probe of its container ${name}`, 'containers');
    },
  };
}

const waitFor = (service: Service, who: string, list: ProgramWait['list']): ProgramWait => ({
  kind: 'waits-for-service',
  text: `${who} waits for ${titleOf(service)}, which has no ready pod`,
  list,
  service: idOf(service),
});

const expanded = (script: string, container: Container | undefined): string =>
  script
    .replace(
      /\$(?:\{(\w+)\}|\((\w+)\)|(\w+))/g,
      (whole, a?: string, b?: string, c?: string) =>
        container?.env?.find(({ name }) => name === (a ?? b ?? c))?.value ?? whole,
    )
    .replace(/["']/g, '');

/** A Job, such as a migration, can't finish without the servers that it is given. */
const addressesOf = ({ metadata }: Pod, { env = [] }: Container): string[] =>
  metadata.annotations?.[dependsOnAnnotation]?.split(/[\s,]+/) ??
  env.flatMap(({ name, value = '' }) => (/(HOST|URL|URI|DSN|ADDR)$/.test(name) ? [value, ...hostsInText(value)] : []));

/** A proxy beside a Job's work, with no script or signal that would end it. */
const isSidecar = ({ spec }: Pod, { image, command = [] }: Container): boolean =>
  spec.containers.length > 1 &&
  /proxy|envoy|pgbouncer|fluent/.test(image.replace(/.*\//, '')) &&
  !command[0]?.endsWith('sh') &&
  spec.shareProcessNamespace !== true &&
  !/quitquitquit|shutdown/i.test(JSON.stringify(spec.containers));

/** A cluster IP resolves as soon as its Service exists, but a headless name only while it has an endpoint. */
function answers(cluster: Cluster, named: Service, host: string, isLookup: boolean): boolean {
  const namespace = namespaceOf(named);
  const spec = list<Service>(cluster.state(), resources.services, namespace).find(
    (each) => pathOf(each) === pathOf(named),
  )?.spec;
  if (spec === undefined || (isLookup && spec.clusterIP !== 'None')) return spec !== undefined;
  const [first] = host.split('.');
  return list<Pod>(cluster.state(), resources.pods, namespace).some(
    (pod) =>
      matchesLabels(spec.selector, pod.metadata.labels) &&
      (first === named.metadata.name ||
        (first === pod.spec.hostname && textAt(pod, 'spec.subdomain') === named.metadata.name)) &&
      (spec.publishNotReadyAddresses
        ? isLookup
          ? Boolean(pod.status?.podIP)
          : cluster.programs.isServing(pod)
        : isAvailable(cluster, pod)),
  );
}
