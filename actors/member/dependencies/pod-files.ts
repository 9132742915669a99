// The data that applications keep on one node outside any claim: in its folders, or in a pod's own files.

import { at } from '../../../cluster/objects/fields.ts';
import {
  localDataAnnotation,
  localDataOf,
  runsDurableDatabase,
  writtenFolders,
} from '../../../cluster/objects/kinds/pod-data.ts';
import { isActive } from '../../../cluster/objects/kinds/pod-state.ts';
import { workloads } from '../../../cluster/objects/kinds/workloads.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import { hasStrayDatabase, strayDatabasesOf } from '../../../cluster/objects/records/projects/stray-databases.ts';
import type { KubeObject, Pod, PodTemplateSpec } from '../../../cluster/objects/types.ts';
import type { Dependency } from '../../../cluster/protocol/dependencies.ts';
import { subjectOf, workloadOf } from '../../../cluster/state/applications/applications.ts';
import type { WorkloadName } from '../../../cluster/objects/kinds/applications.ts';
import { pinnedNodeOf } from '../../../cluster/state/mobility.ts';
import { isDisposable } from '../../../cluster/state/projects/previews.ts';
import { get, list, podsOnNode } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import { objectKey } from '../../../cluster/ids.ts';
import { ownerOf, soleReplicas } from './pods.ts';

export function podFileDependencies(state: State, node?: string): Dependency[] {
  const found = [
    ...soleReplicas(state, node).flatMap((pod) => ofPod(state, pod) ?? []),
    ...[resources.deployments, workloads.statefulSets, resources.cronJobs]
      .flatMap((resource) => list(state, resource))
      .flatMap((workload) => ofPinnedWorkload(state, workload) ?? []),
    // Last, so that it replaces a milder entry for the same workload.
    ...(node === undefined ? list<Pod>(state, resources.pods) : podsOnNode(state, node))
      .filter((pod) => hasStrayDatabase(pod) && isActive(pod))
      .flatMap((pod) => ofStrayDatabases(state, pod) ?? []),
  ];
  return [...new Map(found.map((each) => [`${each.subject} ${each.node}`, each])).values()];
}

function ofPod(state: State, pod: Pod): Dependency | null {
  const { spec } = pod;
  const declared = declarationOf(ownerOf(state, pod), pod);
  const folders = writtenFolders(spec).join(', ');
  const place = folders || localDataOf(spec, declared, () => undefined).find(({ isCertain }) => isCertain)?.place;
  if (declared === 'disposable' || place === undefined) return null;
  // A guess from a volume's name is worth a warning, but doesn't keep a node from leaving.
  const isKnown = folders !== '' || declared === 'important' || runsDurableDatabase(spec);
  return dependencyOf(workloadOf(state, pod), spec.nodeName ?? '', place, isKnown ? 'local-data' : 'pod');
}

/** Each replica has a database of its own, so it counts however many others are ready. */
function ofStrayDatabases(state: State, pod: Pod): Dependency | null {
  const { namespace = '' } = pod.metadata;
  if (declarationOf(ownerOf(state, pod), pod) === 'disposable' || isDisposable(state, namespace)) return null;
  const application = workloadOf(state, pod);
  const place = `${strayDatabasesOf(pod).join(', ')}, outside its volumes, and loses them when its container stops`;
  return {
    ...dependencyOf(application, pod.spec.nodeName ?? '', place, 'local-data'),
    fix:
      `Save them with \`shoal compose -p ${namespace} cp\`, and give their folder a volume. ` +
      `If they may be lost, run \`${disposalCommand(application)}\`.`,
    isLostOnStop: true,
  };
}

/** Its files stay on the node while it has no pod there: when it is stopped, between runs, or after the node has died. */
function ofPinnedWorkload(state: State, workload: KubeObject): Dependency | null {
  const template = (at(workload, 'spec.template') ?? at(workload, 'spec.jobTemplate.spec.template')) as PodTemplateSpec;
  const folders = writtenFolders(template.spec).join(', ');
  const node = folders === '' ? null : pinnedNodeOf(template.spec);
  if (
    node === null ||
    get(state, objectKey(resources.nodes, '', node)) === null ||
    declarationOf(workload, template) === 'disposable'
  )
    return null;
  const { namespace = '', name } = workload.metadata;
  return dependencyOf({ kind: workload.kind, namespace, name }, node, folders, 'local-data');
}

const declarationOf = (owner: KubeObject | null, pod: PodTemplateSpec): string | undefined =>
  owner?.metadata.annotations?.[localDataAnnotation] ?? pod.metadata?.annotations?.[localDataAnnotation];

const disposalCommand = ({ kind, namespace, name }: WorkloadName): string =>
  `kubectl annotate -n ${namespace} ${kind.toLowerCase()} ${name} ${localDataAnnotation}=disposable`;

function dependencyOf(application: WorkloadName, node: string, place: string, kind: Dependency['kind']): Dependency {
  const { namespace, name } = application;
  return {
    node,
    kind,
    subject: subjectOf(application),
    namespace,
    message: `${application.kind} ${namespace}/${name} keeps files only on ${node}, in ${place}.`,
    fix: `Move them to a claim of the class \`replicated\`. If they may be lost or are stored elsewhere, run \`${disposalCommand(application)}\`.`,
    isChosen: true,
  };
}
