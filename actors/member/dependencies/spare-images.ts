// The applications whose failover would have to wait for a registry.

import { objectKey } from '../../../cluster/ids.ts';
import { isReadyNode } from '../../../cluster/objects/conditions.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import { sparesKeyOf } from '../../../cluster/objects/records/images/spare-images.ts';
import type { SpareImages } from '../../../cluster/objects/records/images/spare-images.ts';
import type { Node, Pod } from '../../../cluster/objects/types.ts';
import type { Dependency } from '../../../cluster/protocol/dependencies.ts';
import { subjectOf, workloadOf } from '../../../cluster/state/applications/applications.ts';
import { get } from '../../../cluster/state/query.ts';
import { missingImageOn, pullsImages } from '../../../cluster/state/images/spare-images.ts';
import type { State } from '../../../cluster/state/state.ts';
import { canTake } from '../../leader/controllers/images/spare-holders.ts';
import { soleReplicas } from './pods.ts';
import { neighboursOf } from '../../leader/controllers/images/neighbours.ts';
import { serversIn } from '../../../cluster/state/nodes/servers.ts';

export function spareImageDependencies(state: State, node?: string): Dependency[] {
  const nodes = serversIn(state).filter(({ status }) => pullsImages(status?.nodeInfo));
  return nodes.length < 2 ? [] : soleReplicas(state, node).flatMap((pod) => dependencyOf(state, pod, nodes) ?? []);
}

/** A pod that no other node could run is reported as such, and not here. */
function dependencyOf(state: State, pod: Pod, nodes: readonly Node[]): Dependency | null {
  const key = sparesKeyOf(pod),
    { nodeName = '' } = pod.spec;
  if (key === null) return null;
  const isTaker = (node: Node | null): boolean =>
    node !== null && node.metadata.name !== nodeName && isReadyNode(node) && canTake(state, pod, node);
  const holders = (get<SpareImages>(state, key)?.holders ?? []).filter(({ node }) =>
    isTaker(get<Node>(state, objectKey(resources.nodes, '', node))),
  );
  function firstTaker(): string | undefined {
    const isAllowed = neighboursOf(state, pod).allow;
    return nodes.find((node) => isTaker(node) && isAllowed(node))?.metadata.name;
  }
  // A holder that has failed doesn't matter while another stands in for it.
  const working = holders.filter(({ failure }) => failure === undefined);
  const holder = working.find(({ isReady }) => !isReady) ?? working[0] ?? holders[0],
    taker = holder?.node ?? firstTaker();
  const missing = taker === undefined ? null : missingImageOn(state, pod, taker);
  if (missing === null) return null;
  const application = workloadOf(state, pod),
    { kind, namespace, name } = application;
  return {
    node: nodeName,
    kind: 'image',
    subject: subjectOf(application),
    namespace,
    message: `${kind} ${namespace}/${name} runs only on ${nodeName}, and ${taker} lacks its image ${missing.image.replace(/@.*/, '')}: ${missing.reason}.`,
    fix:
      holder?.failure === undefined
        ? 'Wait while the image is copied, which begins once the pod runs.'
        : `Correct that on ${taker}, or put the image into the cluster with \`shoal image push\`.`,
    isChosen: false,
  };
}
