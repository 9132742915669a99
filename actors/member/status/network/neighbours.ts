// Finds the namespaces that could be cut off when a project closes, and those whose settings mention its services.

import { namesIn } from '../../../../cluster/api/access/podreferences.ts';
import { objectKey } from '../../../../cluster/ids.ts';
import { at, fieldsOf, textAt } from '../../../../cluster/objects/fields.ts';
import { podTemplateOf } from '../../../../cluster/objects/kinds/pod-images.ts';
import { isEnded } from '../../../../cluster/objects/kinds/pod-state.ts';
import { workloads } from '../../../../cluster/objects/kinds/workloads.ts';
import { admittedBy, everyNamespace, reachesAll } from '../../../../cluster/objects/network/closed-namespace.ts';
import { ingressNames } from '../../../../cluster/objects/network/ingress.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import { offlineAnnotation } from '../../../../cluster/objects/records/backups/drill-record.ts';
import { previewOf } from '../../../../cluster/objects/records/previews.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import { namespaceNamed } from '../../../../cluster/state/projects/previews.ts';
import { get, list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Mention } from '../../../../cluster/state/projects/deploy-facts.ts';

/** The search runs in one event. This many characters take some tens of milliseconds. */
const searchedCharactersMax = 16 * 2 ** 20;

/** The namespaces with applications whose pods closing this one would keep out, by name. */
export function* neighboursOf(state: State, name: string): Generator<string> {
  const admitted = admittedBy(namespaceNamed(state, name));
  if (admitted.includes(everyNamespace)) return;
  const exempt = new Set([name, ingressNames.namespace, ...admitted]);
  for (const namespace of list(state, resources.namespaces)) {
    const other = namespace.metadata.name;
    // A preview reaches no other project anyway.
    if (exempt.has(other) || reachesAll(namespace) || previewOf(namespace) !== null) continue;
    if (clientsIn(state, other).next().done !== true) yield other;
  }
}

export const hasNeighbours = (state: State, name: string): boolean => neighboursOf(state, name).next().done !== true;

/** Looks for `SERVICE.NAME` in the neighbours' settings. `isComplete` is false if there were too many to read. */
export function findMentions(state: State, name: string): { mentions: Mention[]; isComplete: boolean } {
  const services = new Set(list(state, resources.services, name).map(({ metadata }) => metadata.name));
  // A namespace's name has no character that is special in a pattern.
  const pattern = new RegExp(`(?<![\\w-])([\\w-]{1,63})\\.${name}(?=\\.svc\\b|\\.?(?![\\w.-]))`, 'g');
  const mentions: Mention[] = [];
  let room = searchedCharactersMax;
  for (const namespace of neighboursOf(state, name)) {
    const hosts = new Set<string>();
    for (const text of settingsIn(state, namespace)) {
      room -= text.length;
      if (room < 0) return { mentions, isComplete: false };
      if (!text.includes(`.${name}`)) continue;
      for (const [host, service = ''] of text.matchAll(pattern))
        if (services.has(service.replaceAll('_', '-'))) hosts.add(host);
    }
    if (hosts.size > 0) mentions.push({ namespace, hosts: [...hosts].sort() });
  }
  return { mentions, isComplete: true };
}

/** The pods that run, and those that would: a nightly job or a stopped service has none just now. */
function* clientsIn(state: State, namespace: string): Generator<Pod> {
  for (const pod of list<Pod>(state, resources.pods, namespace)) {
    // A drill's pod has no network.
    if (!isEnded(pod) && pod.metadata.annotations?.[offlineAnnotation] === undefined) yield pod;
  }
  for (const resource of [resources.cronJobs, resources.deployments, workloads.statefulSets, workloads.daemonSets]) {
    for (const workload of list(state, resource, namespace)) yield podTemplateOf(workload) as Pod;
  }
}

/** What the namespace's pods are given: commands, variables and files, and the targets of its ExternalName Services. */
function* settingsIn(state: State, namespace: string): Generator<string> {
  const pods = [...clientsIn(state, namespace)];
  for (const { spec } of pods) {
    for (const { command = [], args = [], env = [] } of [...(spec.initContainers ?? []), ...spec.containers])
      yield [...command, ...args, ...env.map(({ value }) => value)].join(' ');
  }
  for (const service of list(state, resources.services, namespace)) yield textAt(service, 'spec.externalName');
  for (const kind of ['configMap', 'secret'] as const) {
    const resource = kind === 'secret' ? resources.secrets : resources.configMaps;
    for (const name of new Set(pods.flatMap((pod) => namesIn(pod, kind)))) {
      const values = Object.values(fieldsOf(at(get(state, objectKey(resource, namespace, name)), 'data')));
      for (const value of values) yield kind === 'secret' ? atob(String(value)) : String(value);
    }
  }
}
