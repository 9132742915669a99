// When a Service loses its last ready pod, reports the applications whose annotation says that they depend on it.

import type { Pod, Service } from '../../../../cluster/objects/types.ts';
import { dependencyFinder, dependsOnAnnotation } from '../../file/surroundings/dependencies.ts';
import { annotationOf, idOf, namespaceOf, titleOf } from '../../file/surroundings/objects.ts';
import { listApplications } from '../applications.ts';
import type { AnyCluster } from '../any-cluster.ts';
import { displayName } from '../result.ts';
import type { Report } from './applications.ts';
import type { Causes } from './causes.ts';

export function reportDependents(
  cluster: AnyCluster,
  causes: Causes,
  report: Report,
  service: Service,
  lost: Pod,
): void {
  // Report nothing while most nodes are down, since an outage is expected then.
  if (cluster.offline.size * 2 > cluster.nodes.size) return;
  const find = dependencyFinder([service]);
  for (const user of listApplications(cluster.state())) {
    const declared = annotationOf(user, dependsOnAnnotation);
    if (declared === undefined || find(namespaceOf(user), user as Pod, declared).found.length === 0) continue;
    const text = `is down, because ${titleOf(service)}, which it depends on, has no ready pod`;
    const found = { subject: displayName(user.metadata), object: idOf(user), text, atMs: cluster.nowMs() };
    report({ ...found, kind: 'dependency' }, [causes.faultOn(lost.spec.nodeName) ?? causes.of(lost)?.last]);
  }
}
