// The list of applications, and the page of one.

import type { VNode } from 'preact';
import { capitalize, clockTime, shortImage } from '../data/format.ts';
import { causeOf, isAiling } from '../data/health.ts';
import { href } from '../data/route.ts';
import type { PageProps, ShownApplication } from '../data/view.ts';
import { Events } from '../parts/events.tsx';
import { Filters, matches } from '../parts/filters.tsx';
import { Facts, Heading, Lines, Status, Table, Tabs } from '../parts/layout.tsx';
import { ApplicationLogs, LogLink } from '../parts/logs.tsx';
import { Banner, Empty, Missing, Prose } from '../parts/notices.tsx';
import { PodMarks, PodTable } from '../parts/pods.tsx';

const nodeCount = ({ pods }: ShownApplication): number =>
  new Set(pods.filter(({ node, health }) => node !== '' && health !== 'ended').map(({ node }) => node)).size;

const Images = ({ application: { images = [] } }: { application: ShownApplication }): VNode => (
  <Lines
    lines={images.map((image) => (
      <span key={image} class="image" title={image}>
        {shortImage(image)}
      </span>
    ))}
  />
);

export function ApplicationsPage({ view, route }: PageProps): VNode {
  if (route.path.length > 1) return <Application view={view} route={route} />;
  const applications = view.applications.filter(({ name }) => matches(route, name));
  return (
    <>
      <Heading title="Applications" tools={<Filters view={view} route={route} />}>
        Workloads, and pods that have no owner.
      </Heading>
      <div class="card">
        {applications.length > 0 ? (
          <ApplicationTable applications={applications} />
        ) : (
          <Empty title="No applications">
            {view.applications.length > 0 ? (
              'None matches the filter.'
            ) : (
              <>
                There are none here that your roles let you list. Deploy one with <code>kubectl apply</code>.
              </>
            )}
          </Empty>
        )}
      </div>
    </>
  );
}

function ApplicationTable({ applications }: { applications: readonly ShownApplication[] }): VNode {
  return (
    <Table columns={['Name', 'Status', 'Ready', 'Image', 'Namespace', 'Kind', 'Nodes', 'Pods']}>
      {applications.map((application) => (
        <tr key={application.id}>
          <td>
            <a href={href(['applications', application.namespace, application.kind, application.name])}>
              {application.name}
            </a>
          </td>
          <td>
            <Status {...application} />
          </td>
          <td>{application.ready}</td>
          <td>
            <Images application={application} />
          </td>
          <td>{application.namespace}</td>
          <td>{application.kind}</td>
          <td>{nodeCount(application)}</td>
          <td>
            <PodMarks pods={application.pods} />
          </td>
        </tr>
      ))}
    </Table>
  );
}

function Application({ view, route }: PageProps): VNode {
  const application = view.applications.find(({ id }) => id === route.path.slice(1).join('/'));
  if (application === undefined) {
    return (
      <Missing view={view} namespace={route.path[1] ?? ''} title="No such application">
        It was deleted, or your roles don’t let you list it.
      </Missing>
    );
  }
  const { namespace, kind, name, pods } = application;
  const cause = isAiling(application) ? causeOf(application) : '';
  const { lastEnd } = application;
  const facts = {
    Status: <Status {...application} />,
    Ready: application.ready,
    Nodes: nodeCount(application),
    Restarts: pods.reduce((sum, { restarts }) => sum + restarts, 0),
    'Last ended': lastEnd ? `${clockTime(Date.parse(lastEnd.at), view.nowMs)}: ${lastEnd.cause}` : '',
    Image: application.images?.length ? <Images application={application} /> : '',
  };
  const tabs = {
    Pods: <PodTable pods={pods} nowMs={view.nowMs} />,
    Events: <Events namespace={namespace} kind={kind} name={name} nowMs={view.nowMs} />,
    Logs: <ApplicationLogs application={application} route={route} />,
  };
  return (
    <>
      <Heading title={name}>
        {kind} in <a href={href(['applications'], { namespace })}>{namespace}</a>
      </Heading>
      {cause && (
        <Banner tone={application.tone} title={application.status}>
          <Prose text={capitalize(cause)} /> <LogLink application={application} />
        </Banner>
      )}
      <Facts facts={facts} />
      <Tabs tabs={tabs} selected={route.query['tab']} />
    </>
  );
}
