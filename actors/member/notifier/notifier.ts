// Tells the cluster's owner of its problems. It runs on every member, and has a timer only while `shoal notify` has
// set something.

import type { Term } from '../../../cluster/ids.ts';
import { notificationLimits } from '../../../cluster/limits/notifications.ts';
import { arePaused, notifySecretKey, notifySettingsIn } from '../../../cluster/objects/records/notifications.ts';
import type { NotifySettings } from '../../../cluster/objects/records/notifications.ts';
import type { KubeObject } from '../../../cluster/objects/types.ts';
import type { DiskPort, DiskRecovery } from '../../../cluster/ports.ts';
import { get } from '../../../cluster/state/query.ts';
import { restAfterLateReview } from '../../core/scan.ts';
import type { PeerServices } from '../../core/services.ts';
import { supervise, within } from '../../core/supervisor.ts';
import type { Supervised } from '../../core/supervisor.ts';
import type { PeerStatus } from '../../peer/status.ts';
import { createQuorumAlarm } from './quorum-alarm.ts';
import type { QuorumSources } from './quorum-alarm.ts';
import { createReporter } from './reporter.ts';
import type { Reporter } from './reporter.ts';

export interface NotifierSources extends Pick<QuorumSources, 'hasLeader'> {
  /** With every problem. */
  status(): PeerStatus;
  /** See `StatusBuilder`. */
  prepareStatus(read: () => void): void;
  /** The term in which this member leads, or null. */
  leadingTerm(): Term | null;
  readonly disk: Pick<DiskPort, 'saveFact'>;
  readonly facts: DiskRecovery['facts'];
}

export interface Notifier {
  /** Starts or stops it, if the state has gained or lost its settings. */
  stateChanged(): void;
}

const outageFact = 'reported-outage';

export function createNotifier(services: PeerServices, sources: NotifierSources): Notifier {
  let running: Supervised<object> | null = null;
  let since = sources.facts[outageFact] ?? '';
  const reported: QuorumSources['reported'] = {
    get: () => since,
    set: (value) => sources.disk.saveFact(outageFact, (since = value)),
  };
  return {
    stateChanged() {
      if (get(services.state(), notifySecretKey) !== null) {
        running ??= supervise(services, { name: 'notifier' }, { create: (own) => run(own, { ...sources, reported }) });
      } else {
        running?.stop();
        running = null;
      }
    },
  };
}

function run(services: PeerServices, sources: NotifierSources & QuorumSources): object {
  const reviewQuorum = createQuorumAlarm(services, sources);
  let reporter: Reporter | null = null;
  /** Infinite while a status is being prepared. */
  let restsUntilMs = -Infinity;

  function review(): void {
    services.clock.setTimeout(review, notificationLimits.reviewMs);
    const secret = get(services.state(), notifySecretKey);
    if (secret === null || arePaused(secret)) return;
    const settings = notifySettingsIn(secret);
    const term = sources.leadingTerm();
    reviewQuorum(settings);
    if (reporter?.term !== term || reporter.webhookGeneration !== settings.webhookGeneration)
      reporter = term === null ? null : createReporter(services, term, settings.webhookGeneration);
    const sinceMs = services.nowMs();
    if (reporter === null || sinceMs < restsUntilMs) return;
    restsUntilMs = Infinity;
    sources.prepareStatus(() => within(services, () => report(secret, settings, sinceMs)));
  }

  /** A large cluster's status takes a few events, in which the settings or the leader may change. */
  function report(secret: KubeObject, settings: NotifySettings, sinceMs: number): void {
    restsUntilMs = services.nowMs() + restAfterLateReview(services.nowMs() - sinceMs);
    if (reporter?.term !== sources.leadingTerm() || get(services.state(), notifySecretKey) !== secret) return;
    const { problems, domains } = sources.status();
    reporter.review(settings, problems, domains);
  }

  services.clock.setTimeout(review, notificationLimits.reviewMs);
  return {};
}
