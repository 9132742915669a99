// Notices a program that dies of an uncaught exception. Its container restarts, so nothing else may show it.

import { applicationId, applicationOf } from '../applications.ts';
import type { Cluster } from '../cluster.ts';
import { displayName } from '../result.ts';
import { findPod } from '../select.ts';
import type { Report } from './applications.ts';
import type { Causes } from './causes.ts';

export function watchExceptions(cluster: Cluster, causes: Causes, report: Report): void {
  cluster.world.pods.events.on('uncaught', (identity, error) => {
    const pod = findPod(cluster.state(), identity);
    const application = pod && applicationOf(cluster.state(), pod);
    report(
      {
        kind: 'exception',
        subject: displayName(application?.metadata ?? identity),
        ...(application && { object: applicationId(application) }),
        text: `dies of an uncaught exception: ${error}`,
        atMs: cluster.nowMs(),
      },
      [causes.triggers.last()],
    );
  });
}
