// Keeps pods away from nodes whose container runtime can't or mustn't run them.

import {
  featureMismatch,
  featuresOfNode,
  neededFeatures,
  runtimeMismatch,
  runtimeOf,
} from '../../agents/pod/runtime-fit.ts';
import { content } from './plugin.ts';
import type { Filter } from './plugin.ts';

export const nodeRuntimeFilter: Filter = {
  name: 'NodeRuntime',
  cacheKey: ({ pod }, { runtimes, namespaces }) => [
    ...[...runtimes.keys()].filter(
      (runtime) => runtimeMismatch(runtime, pod, namespaces.get(pod.metadata.namespace ?? '')) !== null,
    ),
    ...neededFeatures(pod),
  ],
  helpedBy: (event) =>
    event.type === 'namespaceChanged' ||
    (event.type === 'nodeUpdated' &&
      (runtimeOf(event.node.status?.nodeInfo) !== runtimeOf(event.before.status?.nodeInfo) ||
        String(featuresOfNode(event.node)) !== String(featuresOfNode(event.before)))),
  prepare({ pod }, view) {
    const namespaceLabels = view.namespaces.get(pod.metadata.namespace ?? '');
    const byVersion = new Map<string | undefined, readonly string[]>();
    const needsFeatures = neededFeatures(pod).length > 0;
    return ({ node }) => {
      const { status } = node,
        missing = needsFeatures ? featureMismatch(featuresOfNode(node), pod) : null;
      if (missing !== null) return [`node(s) use the ${runtimeOf(status?.nodeInfo)} runtime, which ${missing}`];
      const version = status?.nodeInfo?.['containerRuntimeVersion'];
      let reasons = byVersion.get(version);
      if (reasons === undefined) {
        const runtime = runtimeOf(status?.nodeInfo);
        const mismatch = runtimeMismatch(runtime, pod, namespaceLabels);
        reasons = mismatch === null ? content : [`node(s) use the ${runtime} runtime, which ${mismatch}`];
        byVersion.set(version, reasons);
      }
      return reasons;
    };
  },
};
