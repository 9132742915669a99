// A kubelet with simulated containers, on which a test starts pods in several namespaces.

import { limitProblems } from '../../../../../actors/member/status/nodes/limit-problems.ts';
import { objectKey } from '../../../../../cluster/ids.ts';
import { createOp, newborn, resources } from '../../../../../cluster/objects/objects.ts';
import { get } from '../../../../../cluster/state/query.ts';
import { createKubeletWorld, podLine, startWallMs } from '../kubelet-world.ts';

export function startNode(ports) {
  const world = createKubeletWorld({ ports });
  const podOf = (namespace, name) => get(world.state, objectKey(resources.pods, namespace, name));
  function create(resource, kind, metadata, rest = {}) {
    const birth = { uid: `${metadata.namespace ?? kind}-${metadata.name}`, nowWallMs: startWallMs };
    world.write([createOp(resource, newborn({ apiVersion: 'v1', kind, metadata, ...rest }, birth))]);
  }
  world.startPeer();
  return {
    world,
    /** Its UID is NAMESPACE-NAME. */
    addPod(namespace, name, { annotations, requests, isOfJob, ...spec } = {}) {
      create(resources.namespaces, 'Namespace', { name: namespace });
      const containers = [{ name: 'main', image: 'app:1', resources: { requests } }];
      const whole = { nodeName: 'n1', restartPolicy: 'Always', containers, ...spec };
      const job = { apiVersion: 'batch/v1', kind: 'Job', name, uid: 'job', controller: true };
      const metadata = { namespace, name, annotations, ...(isOfJob && { ownerReferences: [job] }) };
      create(resources.pods, 'Pod', metadata, { spec: whole, status: { phase: 'Pending' } });
      world.run(5_000);
    },
    line: (namespace, name) => podLine(podOf(namespace, name)),
    isDisruptionTarget: (namespace, name) =>
      podOf(namespace, name).status.conditions.some(({ type }) => type === 'DisruptionTarget'),
    containerOf: (namespace, name) => podOf(namespace, name).status.containerStatuses[0].containerID.split('://')[1],
    problems: () => limitProblems(world.state),
  };
}
