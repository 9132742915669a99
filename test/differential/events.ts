// Creates workloads whose pods fit on no node, and collects the events of the controllers and the scheduler.

import { groupPath } from './requests.ts';

const watchSeconds = 10;

export async function workloadEvents({ send, watch }, namespace) {
  for (const kind of ['Deployment', 'StatefulSet', 'Job']) {
    const name = kind.toLowerCase();
    const isJob = kind === 'Job';
    const template = {
      metadata: { labels: { name } },
      spec: {
        nodeSelector: { no: 'node' },
        restartPolicy: isJob ? 'Never' : 'Always',
        containers: [{ name, image: 'web:1' }],
      },
    };
    await send('POST', `${groupPath(isJob ? 'batch/v1' : 'apps/v1')}/namespaces/${namespace}/${name}s`, {
      metadata: { name },
      spec: { template, selector: isJob ? undefined : { matchLabels: { name } } },
    });
  }
  const events = {};
  for await (const { object } of watch(
    `/api/v1/namespaces/${namespace}/events?watch=true&timeoutSeconds=${watchSeconds}`,
  )) {
    const { involvedObject, reason, type, message, source, reportingComponent } = object;
    events[`${involvedObject.kind} ${reason}`] = {
      type,
      from: source?.component ?? reportingComponent,
      // The scheduler's message counts the cluster's nodes.
      text: reason === 'FailedScheduling' ? '' : message.replace(/-[a-z0-9]{5,10}\b/g, '-*'),
    };
  }
  return events;
}
