// The JSON that a webhook gets. People read `text`, and programs the fields beside it. `formats.ts` adapts it to a receiver.

import { notificationLimits } from '../../../cluster/limits/notifications.ts';
import { incidentOf } from '../../../cluster/protocol/incidents.ts';
import { sitesCount, sitesHeadline } from '../../../cluster/protocol/sites.ts';
import type { SiteState } from '../../../cluster/protocol/sites.ts';
import type { Finding, Notice } from './changes.ts';
import { describeReleaseEvent } from '../../../cluster/objects/records/projects/release-events.ts';
import { rfc3339 } from '../../../cluster/objects/values/time.ts';
import type { ReleaseNotice } from './releases.ts';

const { messageCharsMax, problemsPerMessageMax, textCharsMax } = notificationLimits;
const subjectsNamedMax = 3;

export interface Message {
  readonly text: string;
  /** The name from `shoal notify --name`, or empty. */
  readonly cluster: string;
  readonly problems: readonly Notice[];
  /** How many problems of a summary did not fit. */
  readonly omitted?: number;
  /** Only in a message about deployments and rollbacks, which has no problems. */
  readonly releases?: readonly ReleaseNotice[];
}

export interface Preamble {
  /** The notification's opening text. */
  readonly text: string;
  /** The problems that `text` already announces, and that the notification therefore doesn't list separately. */
  readonly notices?: readonly Notice[];
}

/**
 * A notification's opening sentence about sites, or '' if there are no sites. The `count` style omits domain names,
 * which may make a receiver reject the message.
 */
export function sitesText(sites: readonly SiteState[], style: 'names' | 'count', qualifier = ''): string {
  if (sites.length === 0) return '';
  const headline = style === 'names' ? sitesHeadline(sites) : sitesCount(sites);
  return headline === null ? 'No site is known to be down. ' : `${headline}${qualifier}. `;
}

/** `current`: the problems that exist now. */
export function messageOf(
  cluster: string,
  notices: readonly Notice[],
  current: readonly Finding[] = [],
  preamble: Preamble = { text: '' },
): Message {
  const all = [...notices, ...(preamble.notices ?? [])];
  const problems = all
    .slice(0, problemsPerMessageMax)
    .map(({ state, reason, subject, since, message, causedBy }) => ({
      state,
      reason,
      subject,
      since,
      ...(causedBy !== undefined && { causedBy }),
      ...(message !== undefined && { message: shortened(message, messageCharsMax) }),
    }));
  const lines = linesOf(notices, current);
  lines[0] = preamble.text + (lines[0] ?? '');
  if (lines.some(hasUnsafeCommand)) lines.push(alteredCommandsNote);
  const omitted = all.length - problems.length;
  return { text: textOf(cluster, lines), cluster, problems, ...(omitted > 0 && { omitted }) };
}

const alteredCommandsNote = 'A command here is altered, so that it makes no link. Copy it from `shoal status`.';

const hasUnsafeCommand = (line: string): boolean =>
  (line.match(/`[^`]*`/g) ?? []).some((command) => inert(command) !== command);

export function releasesMessage(cluster: string, notices: readonly ReleaseNotice[]): Message {
  const short = (text: string | undefined): string | undefined => text && shortened(text, messageCharsMax);
  const releases = notices
    .slice(-notificationLimits.releasesPerMessageMax)
    .map(({ namespace, at, kind, release, user, commit, failure }) => ({
      namespace,
      at: rfc3339(Date.parse(at)),
      kind,
      release,
      ...(user !== undefined && { user: short(user) }),
      ...(commit !== undefined && { commit: short(commit) }),
      ...(failure !== undefined && { failure: short(failure) }),
    }));
  const lines = releases.map((notice) => `${describeReleaseEvent(notice.namespace, notice)}.`);
  const heading = notices.length > 1 ? [`${notices.length} deployments and rollbacks have ended.`] : [];
  const omitted = notices.length - releases.length;
  return {
    text: textOf(cluster, [...heading, ...lines]),
    cluster,
    problems: [],
    releases,
    ...(omitted > 0 && { omitted }),
  };
}

export const testMessage = (cluster: string): Message => ({
  text: textOf(cluster, ["This is a test. The cluster's problems will be reported here."]),
  cluster,
  problems: [],
});

const textOf = (cluster: string, lines: readonly string[]): string =>
  shortened(`${inert(`Shoal${cluster && ` (${cluster})`}`)}: ${lines.map(inert).join('\n- ')}`, textCharsMax);

/** The first line is the heading. */
function linesOf(notices: readonly Notice[], current: readonly Finding[]): string[] {
  const [first] = notices;
  if (first === undefined || new Set(notices.map(incidentOf)).size > 1) return summaryOf(notices, current);
  const own = notices.filter(({ causedBy }) => causedBy === undefined).map((notice) => lineOf(notice, current));
  const consequences = notices.filter(({ causedBy }) => causedBy !== undefined);
  const heading = own.length > 0 ? own.join(' ') : `After the loss of ${first.causedBy?.replace('node/', '')}:`;
  return [heading, ...linesByReason(consequences, current)];
}

function lineOf({ state, reason, subject, message = '' }: Notice, current: readonly Finding[]): string {
  if (state === 'firing') return shortened(message, messageCharsMax);
  // A degraded volume that becomes unavailable has not recovered.
  const others = current.filter((each) => each.subject === subject && each.reason !== reason && subject !== 'cluster');
  const rest = others.length === 0 ? '' : ` It still has: ${others.map((each) => each.reason).join(', ')}.`;
  return `Resolved: ${subject} (${reason}).${rest}`;
}

function summaryOf(notices: readonly Notice[], current: readonly Finding[]): string[] {
  const started = notices.filter(({ state }) => state === 'firing').length;
  const heading = `Problems: ${started} new, ${notices.length - started} resolved. See \`shoal status\`.`;
  return [heading, ...linesByReason(notices, current)];
}

function linesByReason(notices: readonly Notice[], current: readonly Finding[]): string[] {
  return [...Map.groupBy(notices, ({ state, reason }) => `${state} ${reason}`).values()].flatMap((group) => {
    const [first] = group;
    if (first === undefined || group.length === 1) return group.map((notice) => lineOf(notice, current));
    const named = group.slice(0, subjectsNamedMax).map(({ subject }) => subject);
    const more = group.length > named.length ? ` and ${group.length - named.length} more` : '';
    return `${first.state === 'resolved' ? 'Resolved: ' : ''}${named.join(', ')}${more} (${first.reason}).`;
  });
}

/** A character that the cut would split is left out. */
export const shortened = (text: string, charsMax: number): string =>
  text.length <= charsMax
    ? text
    : `${text
        .slice(0, charsMax - 1)
        .replace(/\p{Surrogate}$/u, '')
        .toWellFormed()}…`;

/**
 * Problems quote names and errors that any user of the cluster can choose. Slack and Mattermost have no escape in
 * common, and both make links of bare addresses, so whatever starts a mention or a link is visibly broken up.
 */
export function inert(text: string): string {
  return text
    .replace(/[\p{C}\s]+/gu, ' ')
    .replace(/[<[]/g, '(')
    .replace(/[>\]]/g, ')')
    .replaceAll('@', '(at)')
    .replace(/[&#~](?=\S)/g, '$& ')
    .replace(/:(?=[/\\])|(?<=mailto|tel|sms):(?=\S)/gi, '(:)')
    .replace(/(?<=\S)[.\u3002\uff0e\uff61](?=\p{L})|(?<=www)\./giu, '(.)');
}
