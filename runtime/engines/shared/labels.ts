// The labels on sandboxes and containers, by which a peer finds its own again.

import type { PodIdentity } from '../../../cluster/ports.ts';

export const label = {
  owner: 'dev.shoal.owner',
  kind: 'dev.shoal.kind',
  podNamespace: 'dev.shoal.pod.namespace',
  podName: 'dev.shoal.pod.name',
  podUid: 'dev.shoal.pod.uid',
  container: 'dev.shoal.container',
  attempt: 'dev.shoal.attempt',
  sandbox: 'dev.shoal.sandbox',
  podIP: 'dev.shoal.pod.ip',
  image: 'dev.shoal.image',
  imageRef: 'dev.shoal.image-ref',
  messageFromLog: 'dev.shoal.message-from-log',
  /**
   * A container label with the path of the pod's cgroup, whose CPU weight `weighPodOf` keeps at the sum of its
   * containers' weights. Empty if the pod's weight isn't managed that way.
   */
  weighedCgroup: 'dev.shoal.weighed-cgroup',
} as const;

export type Labels = Readonly<Record<string, string>>;

export function podLabels(owner: string, kind: 'sandbox' | 'container', pod: PodIdentity, attempt: number): Labels {
  return {
    [label.owner]: owner,
    [label.kind]: kind,
    [label.podNamespace]: pod.namespace,
    [label.podName]: pod.name,
    [label.podUid]: pod.uid,
    [label.attempt]: String(attempt),
  };
}

export function podOf(labels: Labels): PodIdentity {
  return {
    namespace: labels[label.podNamespace] ?? '',
    name: labels[label.podName] ?? '',
    uid: labels[label.podUid] ?? '',
  };
}

/** The standard Kubernetes labels, by which crictl and monitoring agents identify a container's pod. */
export function kubernetesLabels({ name, namespace, uid }: PodIdentity): Labels {
  return { 'io.kubernetes.pod.name': name, 'io.kubernetes.pod.namespace': namespace, 'io.kubernetes.pod.uid': uid };
}

export const containerNameLabel = 'io.kubernetes.container.name';
