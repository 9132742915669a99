// The page that lists the projects of `shoal deploy`, and each project's detail page.

import type { VNode } from 'preact';
import type { ProjectDetails } from '../../../../cluster/protocol/dashboard.ts';
import { dashboardPath, getJson } from '../data/api.ts';
import { usePoll } from '../data/poll.ts';
import { summaryOf } from '../data/project-summary.ts';
import type { Finding } from '../data/project-summary.ts';
import { shownProject } from '../data/projects.ts';
import type { ShownProject } from '../data/projects.ts';
import { href } from '../data/route.ts';
import type { PageProps, View } from '../data/view.ts';
import { ProjectProblems } from '../parts/attention.tsx';
import { Commands } from '../parts/commands.tsx';
import { Graphs } from '../parts/graphs.tsx';
import { Card, Facts, Heading, StatusWithCause, Table, Tabs } from '../parts/layout.tsx';
import { Empty, Loaded, Missing, NoneListed, Prose } from '../parts/notices.tsx';
import { ProjectBackups, ProjectPoints, ProjectReleases } from '../parts/project-history.tsx';
import { ProjectSchedules } from '../parts/project-schedules.tsx';
import { ProjectServices } from '../parts/project-services.tsx';
import { AddressLink, ProjectTable } from '../parts/projects.tsx';
import { ClaimTable } from './storage.tsx';

export function ProjectsPage({ view, route }: PageProps): VNode {
  const { projects } = view;
  const [, namespace] = route.path;
  if (namespace !== undefined) {
    const project = projects.find((each) => each.namespace === namespace);
    if (project === undefined)
      return (
        <Missing view={view} namespace={namespace} title="No such project">
          It was deleted, or your roles don’t let you list its pods.
        </Missing>
      );
    return <Project project={shownProject(view, project)} view={view} route={route} />;
  }
  return (
    <>
      <Heading title="Projects">What has been deployed from compose files.</Heading>
      <div class="card">
        {projects.length > 0 ? (
          <ProjectTable view={view} />
        ) : (
          <Empty title="No projects">
            <Prose text="There are none that your roles let you see. Run `shoal deploy` in the folder of a compose file." />
          </Empty>
        )}
      </div>
    </>
  );
}

function Project({ project, view, route }: PageProps & { project: ShownProject }): VNode {
  const { name, namespace } = project;
  const polled = usePoll(dashboardPath('project', { namespace }), getJson<ProjectDetails>);
  const details = polled.data;
  return (
    <>
      <Heading title={name} tone={project.tone}>
        {project.status}, in the namespace <a href={href(['applications'], { namespace })}>{namespace}</a>
      </Heading>
      <Loaded from={polled}>{(loaded) => <Summary findings={summaryOf(project, loaded, view)} />}</Loaded>
      <ProjectProblems view={view} project={project} />
      <Card title="Addresses">
        <Addresses project={project} />
      </Card>
      <ProjectServices project={project} view={view} route={route} />
      <ProjectSchedules project={name} schedules={details?.schedules ?? []} nowMs={view.nowMs} />
      {details !== null && (
        <Tabs
          selected={route.query['tab']}
          tabs={{
            Releases: <ProjectReleases project={project} details={details} view={view} />,
            Volumes: <Volumes project={project} view={view} />,
            'Restore points': <ProjectPoints project={project} details={details} view={view} />,
            Backups: <ProjectBackups project={project} details={details} view={view} />,
          }}
        />
      )}
      <Graphs path="history" of={{ namespace }} route={route} />
    </>
  );
}

function Summary({ findings }: { findings: Record<string, Finding> }): VNode {
  const facts = Object.entries(findings).map(([name, { detail, ...mark }]) => [
    name,
    <StatusWithCause key={name} {...mark} cause={detail} keepsCase />,
  ]);
  return <Facts facts={Object.fromEntries(facts)} />;
}

function Volumes({ project: { name, claims }, view }: { project: ShownProject; view: View }): VNode {
  if (claims.length === 0) return <NoneListed title="No volumes" isFiltered={false} />;
  return (
    <>
      <ClaimTable claims={claims} pods={view.pods} />
      <Commands
        commands={{
          'Save one, from the project’s folder': `shoal compose -p ${name} data export VOLUME saved.tar`,
          'Replace its files': `shoal compose -p ${name} data import VOLUME saved.tar`,
        }}
      />
    </>
  );
}

function Addresses({ project: { addresses } }: { project: ShownProject }): VNode {
  if (addresses.length === 0)
    return (
      <Empty title="No addresses">
        <Prose text="A service gets one from `x-shoal.domain` or `ports`." />
      </Empty>
    );
  return (
    <Table columns={['Address', 'Status']}>
      {addresses.map((address) => (
        <tr key={address.text}>
          <td>
            <AddressLink address={address} />
          </td>
          <td>
            <StatusWithCause {...address} />
          </td>
        </tr>
      ))}
    </Table>
  );
}
