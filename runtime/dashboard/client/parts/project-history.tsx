// What a project can be rolled back to: its releases, restore points and backups.

import type { VNode } from 'preact';
import { bytesText, durationText } from '../../../../cluster/objects/values/amounts.ts';
import type { DeploymentView, PointView, ProjectDetails, ProjectView } from '../../../../cluster/protocol/dashboard.ts';
import { unsavedText } from '../../../../cluster/objects/records/backups/backup-record.ts';
import { capitalize, clockTime, shortImage } from '../data/format.ts';
import { releaseTones, withClaimsOf } from '../data/project-summary.ts';
import type { Marked, Tone, View } from '../data/view.ts';
import { Backups } from './backups.tsx';
import { Commands } from './commands.tsx';
import { Lines, StatusWithCause, Table } from './layout.tsx';
import { Empty, Forbidden } from './notices.tsx';

interface Props {
  readonly project: ProjectView;
  readonly details: ProjectDetails;
  readonly view: View;
}

const deploymentMarks: Record<DeploymentView['role'], Marked & { cause: string }> = {
  unfinished: { status: 'Unfinished', tone: 'warn', cause: 'it is under way, has failed or was interrupted' },
  current: { status: 'Last finished', tone: 'good', cause: '' },
  previous: { status: 'The one before', tone: 'idle', cause: '' },
};
const pointTones: Record<PointView['phase'], Tone> = {
  taking: 'info',
  uploading: 'info',
  stored: 'good',
  failed: 'bad',
};

export const ProjectReleases = (props: Props): VNode =>
  props.details.releases?.length ? <Releases {...props} /> : <Deployments {...props} />;

const timeAndAge = (atMs: number, nowMs: number): string =>
  `${clockTime(atMs, nowMs)}, ${durationText(nowMs - atMs)} ago`;

function Releases({ project: { name }, details, view }: Props): VNode {
  const releases = details.releases ?? [];
  const isGone = (point: string): boolean => details.points?.every((each) => each.name !== point) === true;
  return (
    <>
      <Table columns={['Release', 'Status', 'Deployed', 'Images', 'Point when left']}>
        {releases.map(
          ({ number, status, failure, atMs, isRollbackTarget, images, migrations, points, user, commit }) => (
            <tr key={number}>
              <td>{number}</td>
              <td>
                <StatusWithCause
                  status={capitalize(status)}
                  tone={releaseTones[status]}
                  cause={isRollbackTarget ? 'a rollback leads here' : failure}
                  keepsCase={!isRollbackTarget}
                />
              </td>
              <td>
                {atMs === null ? '–' : timeAndAge(atMs, view.nowMs)}
                {user !== undefined && (
                  <small class="cause">
                    By {user}
                    {commit !== undefined && `, from commit ${commit.slice(0, 8)}`}
                  </small>
                )}
              </td>
              <td class="wrap">
                <Lines lines={images.map(({ service, image }) => `${service}: ${shortImage(image)}`)} />
                {migrations.length > 0 && <small class="cause">May have migrated data: {migrations.join(', ')}</small>}
              </td>
              <td>
                {points.length === 0 ? (
                  '–'
                ) : (
                  <Lines lines={points.map((each) => (isGone(each) ? `${each} (gone)` : each))} />
                )}
              </td>
            </tr>
          ),
        )}
      </Table>
      <Commands
        commands={{
          'Deploy, from the project’s folder': `shoal deploy -p ${name}`,
          'Go back, and keep today’s data':
            releases.some(({ isRollbackTarget }) => isRollbackTarget) && `shoal deploy -p ${name} --rollback`,
          'Go back to any release': releases.length > 1 && `shoal deploy -p ${name} --rollback --to NUMBER`,
        }}
      />
    </>
  );
}

/** All that is known of a project that the command of 0.7.0 or earlier has changed last. */
function Deployments({ project: { name }, details: { deployments }, view }: Props): VNode {
  if (deployments === null) return <Forbidden>You need a role that can list the project’s ConfigMaps.</Forbidden>;
  const canRollBack = deployments.some(({ isRollbackTarget }) => isRollbackTarget);
  return (
    <>
      {deployments.length === 0 ? (
        <Empty title="No deployments" />
      ) : (
        <Table columns={['Deployment', 'Finished', 'Images']}>
          {deployments.map(({ role, atMs, isRollbackTarget, images }) => (
            <tr key={role}>
              <td>
                <StatusWithCause
                  {...deploymentMarks[role]}
                  {...(isRollbackTarget && { cause: 'a rollback leads here' })}
                />
              </td>
              <td>{atMs === null ? '–' : timeAndAge(atMs, view.nowMs)}</td>
              <td class="wrap">
                <Lines lines={images.map(({ service, image }) => `${service}: ${shortImage(image)}`)} />
              </td>
            </tr>
          ))}
        </Table>
      )}
      <Commands
        commands={{
          'Deploy, from the project’s folder': `shoal deploy -p ${name}`,
          'Go back, and keep today’s data': canRollBack && `shoal deploy -p ${name} --rollback`,
        }}
      />
    </>
  );
}

const markOf = ({ phase, message, isSetAside }: PointView): Marked & { cause: string } =>
  isSetAside && phase === 'stored'
    ? { status: 'Set aside', tone: 'warn', cause: 'an automatic rollback has replaced this data' }
    : { status: capitalize(phase), tone: pointTones[phase], cause: message };

export function ProjectPoints({ project, details: { points }, view }: Props): VNode {
  if (points === null) return <Forbidden>You need a role that can list the project’s claims.</Forbidden>;
  if (points.length === 0)
    return <Empty title="No restore points">A deployment that may migrate data takes one first.</Empty>;
  const isAnyStored = points.some(({ phase }) => phase === 'stored');
  return (
    <>
      <Table columns={['Point', 'Status', 'Taken', 'Before', 'Volumes', 'Size']}>
        {points.map((point) => (
          <tr key={point.name}>
            <td>{point.name}</td>
            <td>
              <StatusWithCause {...markOf(point)} />
            </td>
            <td>{timeAndAge(point.takenAtMs, view.nowMs)}</td>
            <td>a {point.reason}</td>
            <td class="wrap">
              <Lines lines={point.claims} />
              {point.lacking.length > 0 && <small class="cause">Lacks {unsavedText(point.lacking)}</small>}
            </td>
            <td>{point.phase === 'stored' ? bytesText(point.bytes) : '–'}</td>
          </tr>
        ))}
      </Table>
      <Commands
        commands={{
          'Undo the last deployment with its data, if it took a point':
            isAnyStored && `shoal deploy -p ${project.name} --rollback --data`,
          'Give up the data that is set aside':
            points.some(({ isSetAside }) => isSetAside) && `shoal compose -p ${project.name} dismiss`,
        }}
      />
    </>
  );
}

export function ProjectBackups({ project: { namespace }, details: { excludedClaims }, view }: Props): VNode {
  const backups = view.cluster?.backups;
  if (backups === undefined)
    return <Forbidden>Backups are of the whole cluster, so you need a role that can list nodes.</Forbidden>;
  return (
    <>
      <Backups backups={backups.map((backup) => withClaimsOf(namespace, backup))} nowMs={view.nowMs} />
      {Boolean(excludedClaims?.length) && <small>Left out on purpose: {excludedClaims?.join(', ')}.</small>}
      {backups.some(({ schedule }) => schedule?.repository) && (
        <Commands
          commands={{
            'Back up now': 'shoal backup schedule --now',
            'List the backups': 'shoal backup list --key-file KEY',
            'Restore a copy from an hour ago': `shoal restore --namespace ${namespace} --before 1h --as ${namespace}-copy --key-file KEY`,
          }}
        />
      )}
    </>
  );
}
