// A Service that is open to the outside counts as an application, since its clients appear nowhere in the cluster.
// One that has all pods of an application is as well as that application, and is left out.

import { isReady } from '../../../cluster/objects/conditions.ts';
import { at, listAt, textAt } from '../../../cluster/objects/fields.ts';
import { matchesLabels } from '../../../cluster/objects/selector.ts';
import type { KubeObject, Service } from '../../../cluster/objects/types.ts';
import type { RehearsedApplication } from '../../../sdk/rehearsal.ts';
import { applicationId } from '../../scenario/runner/applications.ts';
import { displayName } from '../../scenario/runner/result.ts';
import { ownersAmong } from '../copy/owners.ts';
import { ofKind, pathOf } from '../copy/types.ts';
import type { Snapshot, Traits } from '../copy/types.ts';

/** Controllers set these. Any other label that a template lacks was added to the running pod. */
const controllerLabel =
  /^(pod-template-hash|controller-revision-hash|(statefulset|apps)\.kubernetes\.io\/pod-(name|index))$/;

export function withOpenServices(snapshot: Snapshot): Snapshot {
  const { pods, workloads, routing } = snapshot.objects;
  const ownerOf = ownersAmong(workloads);
  const routed = new Set(ofKind(routing, 'Ingress').flatMap(backendsOf));
  const isOpen = (service: Service): boolean =>
    ['LoadBalancer', 'NodePort'].includes(service.spec.type ?? '') ||
    (service.spec.externalIPs ?? []).length > 0 ||
    routed.has(pathOf(service));
  const ready = Map.groupBy(pods.filter(isReady), ({ metadata }) => metadata.namespace);
  const applications = snapshot.applications.filter(({ id }) => snapshot.traits[id]?.service === undefined);
  const traits: Record<string, Traits> = { ...snapshot.traits };

  for (const service of ofKind<Service>(routing, 'Service').filter(isOpen)) {
    const { selector } = service.spec;
    const neighbours = selector === undefined ? [] : (ready.get(service.metadata.namespace) ?? []);
    const selected = new Set(neighbours.filter(({ metadata }) => matchesLabels(selector ?? {}, metadata.labels)));
    const [first] = selected;
    const partly = new Set(neighbours.filter((pod) => !selected.has(pod)).map((pod) => ownerOf(pod).id));
    if (first === undefined || [...selected].some((pod) => !partly.has(ownerOf(pod).id))) continue;
    const { workload } = ownerOf(first);
    const fixed = workload?.spec.template?.metadata?.labels;
    const moving = Object.keys(selector ?? {}).filter(
      (key) => !controllerLabel.test(key) && fixed?.[key] === undefined,
    );
    const application: RehearsedApplication = {
      id: applicationId(service),
      name: `service/${displayName(service.metadata)}`,
      ready: selected.size,
      replicas: selected.size,
      startup: { seconds: 0, source: 'assumed' },
    };
    applications.push(application);
    traits[application.id] = {
      controller: 'none',
      localData: [],
      isStateful: false,
      service: pathOf(service),
      doubts: moving.length === 0 ? [] : [`a program may move the labels ${moving.join(', ')} to another pod`],
    };
  }
  return { ...snapshot, applications, traits };
}

function backendsOf(ingress: KubeObject): string[] {
  const paths = listAt(ingress, 'spec.rules').flatMap((rule) => listAt(rule, 'http.paths'));
  return [at(ingress, 'spec.defaultBackend'), ...paths.map((path) => at(path, 'backend'))].map(
    (backend) => `${ingress.metadata.namespace}/${textAt(backend, 'service.name')}`,
  );
}
