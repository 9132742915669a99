// Shows a project's services with their memory usage, and the log of the selected service.

import type { VNode } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { dashboardLimits } from '../../../../cluster/limits/dashboard.ts';
import { bytesText } from '../../../../cluster/objects/values/amounts.ts';
import type { NamespaceUse, WorkloadUse } from '../../../../cluster/protocol/memory.ts';
import { dashboardPath, getJson } from '../data/api.ts';
import { clockTime } from '../data/format.ts';
import { causeOf, isAiling } from '../data/health.ts';
import { usePoll } from '../data/poll.ts';
import type { ShownProject } from '../data/projects.ts';
import { href, hrefWith } from '../data/route.ts';
import type { Route } from '../data/route.ts';
import type { PageProps, ShownApplication } from '../data/view.ts';
import { Commands } from './commands.tsx';
import { Gpus } from './gpus.tsx';
import { Card, StatusWithCause, Table } from './layout.tsx';
import { ApplicationLogs } from './logs.tsx';
import { NoneListed } from './notices.tsx';

const columns = ['Service', 'Status', 'Ready', 'Restarts', 'Memory', 'Peak', 'Reserved', 'Suggested'];

export function ProjectServices({ project, view, route }: PageProps & { project: ShownProject }): VNode {
  const { name, namespace, services } = project;
  const memory = usePoll(dashboardPath('memory', { namespace }), getJson<NamespaceUse>, dashboardLimits.usageRefreshMs);
  const hasGpus = memory.data?.gpus !== undefined;
  const chosen = services.find((each) => each.name === route.query['service']);
  const compose = `shoal compose -p ${name}`;
  const service = chosen?.service ?? 'SERVICE';
  return (
    <>
      <Card title="Services">
        {services.length === 0 ? (
          <NoneListed title="No services" isFiltered={false} />
        ) : (
          <Table columns={[...columns, ...(hasGpus ? ['GPU memory'] : []), 'Log']}>
            {services.map((each) => (
              <ServiceRow
                key={each.id}
                service={each}
                use={memory.data?.items.find((use) => use.kind === each.kind && use.name === each.name)}
                hasGpus={hasGpus}
                nowMs={view.nowMs}
              />
            ))}
          </Table>
        )}
        <small>
          Memory is that of the largest replica, without page cache. To reserve the suggested amount, set{' '}
          <code>mem_reservation</code> and deploy.
          {memory.error !== null && ` It can’t be measured now: ${memory.error.message}`}
        </small>
        <Commands
          commands={{
            Restart: `${compose} restart ${service}`,
            Stop: `${compose} stop ${service}`,
            Start: `${compose} start ${service}`,
            'Open a shell': `${compose} exec ${service} sh`,
          }}
        />
      </Card>
      <Gpus list={memory.data?.gpus} />
      {chosen && <ServiceLog key={chosen.id} service={chosen} route={route} command={`${compose} logs ${service}`} />}
    </>
  );
}

/** It opens below the table, so it brings itself into view and takes the focus. */
function ServiceLog({ service, route, command }: { service: ShownApplication; route: Route; command: string }): VNode {
  const box = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    box.current?.focus({ preventScroll: true });
    box.current?.scrollIntoView();
  }, []);
  return (
    <div ref={box} class="opened" tabIndex={-1}>
      <Card title={`Log of ${service.name}`} tools={<a href={logHref('')}>Close</a>}>
        <ApplicationLogs application={service} route={route} />
        <Commands commands={{ 'The whole log, with earlier containers': command }} />
      </Card>
    </div>
  );
}

const logHref = (service: string): string => hrefWith({ service, pod: '', container: '', previous: '' });

function ServiceRow({
  service,
  use,
  hasGpus,
  nowMs,
}: {
  service: ShownApplication;
  use: WorkloadUse | undefined;
  hasGpus: boolean;
  nowMs: number;
}): VNode {
  const { namespace, kind, name, tone, status, ready, pods, lastEnd } = service;
  const ended = lastEnd ? `last ended at ${clockTime(Date.parse(lastEnd.at), nowMs)}: ${lastEnd.cause}` : '';
  const amounts = [use?.useBytes, use?.peakBytes, use?.requestBytes, use?.suggestedBytes];
  return (
    <tr>
      <td>
        <a href={href(['applications', namespace, kind, name])}>{name}</a>
      </td>
      <td>
        <StatusWithCause status={status} tone={tone} cause={isAiling(service) ? causeOf(service) : ended} />
      </td>
      <td>{ready}</td>
      <td>{pods.reduce((sum, { restarts }) => sum + restarts, 0)}</td>
      {amounts.map((amount, index) => (
        <td key={index}>{amount ? bytesText(amount) : '–'}</td>
      ))}
      {hasGpus && <td>{typeof use?.gpuBytes === 'number' ? bytesText(use.gpuBytes) : '–'}</td>}
      <td>
        <a href={logHref(name)} aria-label={`Show the log of ${name}`}>
          Show
        </a>
      </td>
    </tr>
  );
}
