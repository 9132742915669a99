// Sets a backup schedule, and plays the members' part in it: it asks for each backup, saves the claims and the state,
// and reports a result. By then another member may have taken over. After the faults, time alone must make a backup due.

import { backupRecordKey } from '../../../cluster/objects/backup-record.ts';
import type { BackupOutcome, BackupRecord } from '../../../cluster/objects/backup-record.ts';
import { keyOf } from '../../../cluster/objects/objects.ts';
import { volumeTasks } from '../../../cluster/objects/volume-task.ts';
import type { BackupTask, Repository } from '../../../cluster/objects/volume-task.ts';
import { backupPath } from '../../../cluster/protocol/backups.ts';
import type { BackupPlan } from '../../../cluster/protocol/backups.ts';
import { get } from '../../../cluster/state/query.ts';
import { decodeState } from '../../../cluster/state/snapshot.ts';
import { volumesPath } from '../../../cluster/state/volume-listing.ts';
import type { World } from '../../world/world.ts';
import { attempting } from './client.ts';
import type { UserClient, UserOptions } from './client.ts';
import { pick } from './pick.ts';
import { insist, patch, post } from './project.ts';

export function startBackupTaker(client: UserClient, world: World, options: UserOptions, repository: Repository): void {
  const { random } = client;
  const attempt = attempting(client, options);
  const record = (): BackupRecord | null => get(world.checker.history.state, backupRecordKey(null));
  let hasFallenDue = false;

  function take(): void {
    attempt(post(`${backupPath}/runs`, { node: pick(random, world.machines).name }), ({ status, object: run }) => {
      const report = (outcome: string): void =>
        client.later(random.between(0, 20_000), () =>
          attempt(post(`${backupPath}/results`, { ...run, outcome, message: '' }), () => {}),
        );
      if (status === 200) save(report);
      client.later(random.between(5_000, 20_000), () =>
        random.chance(1, 2) ? take() : attempt(patch(`${backupPath}/schedule`, { now: true }), take),
      );
    });
  }

  /** As a member does: one claim at a time, and then the state. */
  function save(report: (outcome: BackupOutcome['outcome']) => void): void {
    function saveEach([first, ...rest]: readonly string[], isComplete: boolean): void {
      if (first === undefined) return saveState(isComplete);
      saveClaim(first, (task) => {
        saveEach(rest, isComplete && task !== null);
      });
    }
    function saveState(isComplete: boolean): void {
      const request = { method: 'GET', path: backupPath, query: '', headers: {}, body: null } as const;
      world.request(random.between(1, world.plan.peers), request, {
        broken: () => report('failed'),
        answer({ status, body }) {
          if (status !== 200) return report('failed');
          const state = decodeState(new TextEncoder().encode(body));
          if ('refusal' in state) return world.report('data-reads-back', `a backup can't be read: ${state.refusal}`);
          report(isComplete ? 'complete' : 'incomplete');
        },
      });
    }
    attempt({ method: 'GET', path: `${backupPath}/plan` }, ({ object }) => {
      const { claims: planned = [] } = object as Partial<BackupPlan>;
      saveEach(
        planned.flatMap(({ claim, fate }) => (fate === 'saved' ? claim : [])),
        true,
      );
    });
  }

  /** Passes on the task if it succeeds. */
  function saveClaim(claim: string, done: (task: BackupTask | null) => void): void {
    const { history } = world.checker;
    const request = post(`${volumesPath}/tasks`, { action: 'backup', claim, repository, pauseMsMax: 1_000 });
    attempt(request, function look(result): void {
      if (result.status >= 300) return done(null);
      const key = keyOf(volumeTasks, result.object);
      const task = history.lastVersion(key, Infinity) as BackupTask | null;
      if (task?.phase === 'done') done(task);
      else if (task?.phase === 'failed' || get(history.state, key) === null) done(null);
      else client.later(500, () => look(result));
    });
  }

  /** Only the member of a run that is still open may replace it, unless that member is lost. */
  function takeWhenDue(): void {
    const before = record();
    if (!before?.schedule) return;
    const live = world.machines.filter(({ lost, replaced, isWorker }) => !lost && !replaced && !isWorker);
    const { name: node } = live.find(({ name }) => name === before.run?.node) ?? pick(random, live);
    client.call(post(`${backupPath}/runs`, { node }), (result) => {
      const isGranted = result?.status === 200;
      if (isGranted)
        insist(client, post(`${backupPath}/results`, { ...result.object, outcome: 'complete', message: '' }));
      hasFallenDue = isGranted && before.run === null && before.requestedAtMs === null;
      if (!hasFallenDue) client.later(2_000, takeWhenDue);
    });
  }

  const destination = { key: 'a2V5', repository, directory: null };
  attempt(patch(`${backupPath}/schedule`, { destination, times: '* * * * *' }), take);
  client.later(options.untilMs - options.nowMs(), () => (record()?.schedule ? takeWhenDue() : (hasFallenDue = true)));
  world.awaited.toSettle.push(() =>
    hasFallenDue
      ? null
      : { oracle: 'one-backup-at-a-time', what: 'no backup has fallen due, although one should each minute' },
  );
}
