// The leader's part: sends the start and the end of each problem, and the heartbeat.
// A message is committed to the log before it is sent, and removed once the webhook has accepted it. There is one at
// a time. So none is lost, and a new leader repeats at most one. One that the webhook refuses is set aside.

import { sameContent } from '../../../cluster/canonical.ts';
import type { Term } from '../../../cluster/ids.ts';
import { notificationLimits } from '../../../cluster/limits/notifications.ts';
import {
  notificationRecordKey,
  notificationRecordName,
  notificationRecords,
  refusedReason,
} from '../../../cluster/objects/records/notifications.ts';
import type {
  NotificationRecord,
  NotifySettings,
  Receiver,
  Sent,
} from '../../../cluster/objects/records/notifications.ts';
import { createOp, newborn, updateOp } from '../../../cluster/objects/objects.ts';
import { rfc3339 } from '../../../cluster/objects/values/time.ts';
import type { SiteState } from '../../../cluster/protocol/sites.ts';
import { get } from '../../../cluster/state/query.ts';
import type { Op } from '../../../cluster/state/types.ts';
import type { PeerServices } from '../../core/services.ts';
import { createSingleWriter } from '../../core/single-writer.ts';
import type { Problem } from '../../peer/status.ts';
import { createChannel } from './channel.ts';
import { idOf, nextMessage, openAfter, pendingChanges } from './changes.ts';
import type { Change, Sending } from './changes.ts';
import { messageOf, releasesMessage, sitesText } from './message.ts';
import { releaseNews } from './releases.ts';
import { afterAcceptance, afterRefusal, isOwnerUninformed, nextRetry, superseded } from './set-aside.ts';
import { newlyDown, stillDown } from './sites.ts';

export interface Reporter {
  readonly term: Term;
  readonly webhookGeneration: number;
  review(settings: NotifySettings, problems: readonly Problem[], sites?: readonly SiteState[]): void;
}

export function createReporter(services: PeerServices, term: Term, webhookGeneration: number): Reporter {
  const stored = (): NotificationRecord | null => get(services.state(), notificationRecordKey);
  const webhook = createChannel(services, 'webhook');
  const heartbeat = createChannel(services, 'heartbeat');
  const write = createSingleWriter((ops, done) => services.submit(ops, term, done));
  const inherited = stored()?.sent;
  let sent: Sent =
    inherited?.audience === webhookGeneration
      ? inherited
      : { audience: webhookGeneration, open: [], outbox: null, failures: { webhook: null, heartbeat: null } };
  let changes: readonly Change[] = [];
  let recent: readonly Sending[] = [];
  let lastBeat = { url: '', atMs: 0 };
  let offeredAtMs = services.nowMs();
  let announcedAtMs = -Infinity;

  function setFailure(receiver: Receiver, failure: string | null): void {
    sent = { ...sent, failures: { ...sent.failures, [receiver]: failure } };
  }

  /** A refused write is tried again at the next review. */
  const record = (url: string): void => write(recordOp, () => deliver(url));

  function recordOp(): Op | null {
    const old = stored();
    if (sameContent(old?.sent, sent)) return null;
    const fresh = {
      apiVersion: 'shoal.dev/v1',
      kind: 'Notifications',
      metadata: { name: notificationRecordName },
      sent,
    };
    return old === null
      ? createOp(notificationRecords, newborn(fresh, { uid: services.newUid(), nowWallMs: services.wallMs() }))
      : updateOp(notificationRecords, old, { ...old, sent });
  }

  function deliver(url: string): void {
    if (sent.outbox === null || !sameContent(stored()?.sent.outbox, sent.outbox)) return;
    webhook.call(url, sent.outbox, (failure, isRefused) => {
      setFailure('webhook', isRefused ? null : failure);
      if (failure === null) sent = afterAcceptance(sent);
      else if (isRefused) {
        sent = afterRefusal(sent, failure);
        offeredAtMs = services.nowMs();
      }
      record(url);
    });
  }

  function compose(name: string, all: readonly Problem[], sites: readonly SiteState[]): void {
    // A problem that was reported before the maintenance began has not ended.
    const open = new Set(sent.open.map(idOf));
    const problems = all
      .filter(({ reason, subject }) => reason !== 'NotificationFailed' || subject !== 'webhook')
      .filter((problem) => problem.heldUntil === undefined || open.has(idOf(problem)));
    const findings = [...problems, ...stillDown(sites, sent.open)];
    changes = pendingChanges(changes, sent.open, findings, { ms: services.nowMs(), wallMs: services.wallMs() });
    const batch = sent.outbox === null ? nextMessage(changes, recent, services.nowMs()) : null;
    if (batch === null) return offerAgain(name, problems, sites);
    const style = batch.changes.some(({ reason }) => reason === refusedReason) ? 'count' : 'names';
    const named = style === 'names' ? newlyDown(sites, sent.open, rfc3339(services.wallMs())) : [];
    const notices = [...batch.changes, ...named];
    sent = {
      ...superseded(sent, notices),
      open: openAfter(sent.open, notices),
      outbox: messageOf(name, batch.changes, problems, { text: sitesText(sites, style), notices: named }),
    };
    changes = changes.filter((change) => !batch.changes.includes(change));
    recent = [...recent, { atMs: services.nowMs(), isStorm: batch.isStorm }].slice(-notificationLimits.singlesMax);
  }

  function offerAgain(name: string, problems: readonly Problem[], sites: readonly SiteState[]): void {
    const notice = sent.outbox === null ? nextRetry(sent, services.nowMs() - offeredAtMs) : null;
    if (notice === null) return;
    sent = { ...sent, outbox: messageOf(name, [notice], problems, { text: sitesText(sites, 'count') }) };
  }

  /** Comes after the problems, which never wait for it. A message that the webhook refuses is dropped. */
  function announce({ name, releases }: NotifySettings): void {
    if (releases !== 'true') {
      const { announced: _, ...rest } = sent;
      sent = rest;
      return;
    }
    if (sent.outbox !== null || services.nowMs() - announcedAtMs < notificationLimits.releasePauseMs) return;
    const { notices, announced } = releaseNews(services.state(), sent.announced);
    sent = { ...sent, announced, outbox: notices.length === 0 ? null : releasesMessage(name, notices) };
    if (notices.length > 0) announcedAtMs = services.nowMs();
  }

  function beat(url: string): void {
    const atMs = services.nowMs();
    if (url === lastBeat.url && atMs - lastBeat.atMs < notificationLimits.heartbeatMs) return;
    heartbeat.call(url, null, (failure) => {
      setFailure('heartbeat', failure);
      if (failure === null) lastBeat = { url, atMs };
    });
  }

  return {
    term,
    webhookGeneration,
    review(settings, problems, sites = []) {
      // A heartbeat promises that silence is good news, so there is none while a message waits.
      if (settings.heartbeat === '') setFailure('heartbeat', null);
      else if (sent.outbox === null && !isOwnerUninformed(sent)) beat(settings.heartbeat);
      if (settings.webhook !== '') {
        compose(settings.name, problems, sites);
        announce(settings);
      }
      record(settings.webhook);
      deliver(settings.webhook);
    },
  };
}
