// The list of projects, with those in trouble first.

import type { VNode } from 'preact';
import { byName, plural } from '../data/format.ts';
import { tonesByUrgency } from '../data/health.ts';
import { shownProject } from '../data/projects.ts';
import type { Address } from '../data/projects.ts';
import { href } from '../data/route.ts';
import type { View } from '../data/view.ts';
import { Lines, Status, Table } from './layout.tsx';
import { PodMarks } from './pods.tsx';

export function ProjectTable({ view, rowsMax = Infinity }: { view: View; rowsMax?: number }): VNode {
  const projects = (view.projects ?? [])
    .map((project) => shownProject(view, project))
    .sort((a, b) => tonesByUrgency.indexOf(a.tone) - tonesByUrgency.indexOf(b.tone) || byName(a, b));
  return (
    <>
      <Table columns={['Project', 'Status', 'Addresses', 'Services', 'Volumes', 'Pods']}>
        {projects.slice(0, rowsMax).map((project) => (
          <tr key={project.namespace}>
            <td>
              <a href={href(['projects', project.namespace])}>{project.name}</a>
            </td>
            <td>
              <Status {...project} />
            </td>
            <td>
              <Lines
                lines={project.addresses.map((address) => (
                  <span key={address.text} class="status">
                    <AddressLink address={address} />
                    <small>{address.status.toLowerCase()}</small>
                  </span>
                ))}
              />
            </td>
            <td>{new Set(project.services.map(({ service }) => service)).size}</td>
            <td>{project.claims.length}</td>
            <td>
              <PodMarks pods={project.services.flatMap(({ pods }) => pods)} />
            </td>
          </tr>
        ))}
      </Table>
      {projects.length > rowsMax && <small>And {plural(projects.length - rowsMax, 'more project')}.</small>}
    </>
  );
}

export function AddressLink({ address: { text, url } }: { address: Address }): VNode {
  if (url === undefined) return <>{text}</>;
  return (
    <a href={url} target="_blank" rel="noreferrer">
      {text}
    </a>
  );
}
