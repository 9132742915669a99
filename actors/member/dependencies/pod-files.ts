// The data that applications keep on one node outside any claim: in its folders, or in a pod's own files.

import { at } from '../../../cluster/objects/fields.ts';
import {
  localDataAnnotation,
  localDataOf,
  runsDurableDatabase,
  writtenFolders,
} from '../../../cluster/objects/kinds/pod-data.ts';
import { workloads } from '../../../cluster/objects/kinds/workloads.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import type { KubeObject, Pod, PodTemplateSpec } from '../../../cluster/objects/types.ts';
import type { Dependency } from '../../../cluster/protocol/dependencies.ts';
import { subjectOf, workloadOf } from '../../../cluster/state/applications/applications.ts';
import type { WorkloadName } from '../../../cluster/objects/kinds/applications.ts';
import { pinnedNodeOf } from '../../../cluster/state/mobility.ts';
import { get, list } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import { objectKey } from '../../../cluster/ids.ts';
import { ownerOf, soleReplicas } from './pods.ts';

export function podFileDependencies(state: State, node?: string): Dependency[] {
  const found = [
    ...soleReplicas(state, node).flatMap((pod) => ofPod(state, pod) ?? []),
    ...[resources.deployments, workloads.statefulSets, resources.cronJobs]
      .flatMap((resource) => list(state, resource))
      .flatMap((workload) => ofPinnedWorkload(state, workload) ?? []),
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

function dependencyOf(application: WorkloadName, node: string, place: string, kind: Dependency['kind']): Dependency {
  const { namespace, name } = application;
  const annotate = `kubectl annotate -n ${namespace} ${application.kind.toLowerCase()} ${name} ${localDataAnnotation}=disposable`;
  return {
    node,
    kind,
    subject: subjectOf(application),
    namespace,
    message: `${application.kind} ${namespace}/${name} keeps files only on ${node}, in ${place}.`,
    fix: `Move them to a claim of the class \`replicated\`. If they may be lost or are stored elsewhere, run \`${annotate}\`.`,
    isChosen: true,
  };
}
