// Deliberate bugs that leave the product's own records consistent. Only a check of the outcome finds them.

import type { Mutant } from './mutant.ts';

const volumes = 'actors/leader/controllers/volume/replicated';
const notifier = 'actors/member/notifier';

export const outcomeMutants: readonly Mutant[] = [
  {
    name: 'oldest-copies-win',
    area: 'controllers',
    oracle: 'synced-writes-survive',
    draw: { classes: ['replicas'], users: ['keeper'], minutes: 3, chaosOnly: true },
    what: 'the copy that is ahead of the rolled-back ones is left out of the vote',
    edits: [
      {
        file: `${volumes}/votes.ts`,
        find: 'ticksOf(copy) < newest - 1',
        replace: 'inSyncSet(record).some((other) => isUnverified(record, other) && ticksOf(other) < ticksOf(copy) - 1)',
      },
      { file: `${volumes}/reports.ts`, find: 'store.lastMark < record.checkpoint &&', replace: 'false &&' },
    ],
  },
  {
    name: 'retained-copies-are-deleted',
    area: 'controllers',
    oracle: 'volumes-are-kept',
    draw: { classes: [], users: ['archivist'] },
    what: "a released volume's copies are deleted, whatever its reclaim policy",
    edits: [
      {
        file: `${volumes}/controller.ts`,
        find: 'claim === null && awaitsCopyDeletion(volume),',
        replace: "volume.status?.phase === 'Released',",
      },
    ],
  },
  {
    name: 'prune-needs-no-force',
    area: 'controllers',
    oracle: 'volumes-are-kept',
    draw: { classes: [], users: ['keeper'] },
    what: "`shoal volume prune` deletes a volume's last good copy without `--force`",
    edits: [
      {
        file: 'actors/member/serving/routes/volumes/salvage-requests.ts',
        find: "at(request, 'force') !== true &&",
        replace: 'false &&',
      },
    ],
  },
  {
    name: 'restored-cluster-is-empty',
    area: 'controllers',
    oracle: 'cluster-restores',
    draw: { classes: [], users: ['archivist'] },
    what: '`shoal restore --allow-empty-volumes` also leaves the saved claims empty',
    edits: [
      {
        file: 'cluster/backup/restored-claims.ts',
        find: 'sources.set(uid, { snapshot,',
        replace: 'sources.set(uid, { snapshot: allowsEmpty ? null : snapshot,',
      },
    ],
  },
  {
    name: 'pruning-keeps-the-oldest',
    area: 'controllers',
    oracle: 'data-reads-back',
    draw: { classes: [], users: ['archivist'], chaosOnly: true },
    what: 'a schedule prunes its newest backups instead of its oldest',
    edits: [
      {
        file: 'cluster/backup/retention.ts',
        find: '  const restorable =',
        replace: '  newestFirst = newestFirst.toReversed();\n  const restorable =',
      },
    ],
  },
  {
    name: 'lost-node-blocks-volume',
    area: 'controllers',
    oracle: 'data-reads-back',
    draw: { classes: ['replace'], users: ['keeper'], peers: 4 },
    what: 'a volume starts no epoch once a node with one of its copies has left the cluster',
    edits: [
      {
        file: `${volumes}/epochs.ts`,
        find: '  return best ?? {',
        replace: "  return (record.copies.some(({ node }) => facts.node(node).presence === 'gone') ? null : best) ?? {",
      },
    ],
  },
  {
    name: 'restore-moves-nothing',
    area: 'controllers',
    oracle: 'data-moves-whole',
    draw: { classes: [], users: ['archivist'], chaosOnly: true },
    what: 'a restore that is tried again counts as done',
    edits: [
      {
        file: 'actors/agents/volume-tasks/steps.ts',
        find: 'if (snapshot === null) return answer(',
        replace: "if (snapshot === null || task.message !== '') return answer(",
      },
    ],
  },
  {
    name: 'image-in-use-expires',
    area: 'controllers',
    oracle: 'images-are-kept',
    draw: { classes: [], users: ['pusher'], minutes: 4, chaosOnly: true },
    what: 'an image goes once its tag has moved on, although a workload names its digest',
    edits: [
      {
        file: 'actors/leader/controllers/images/controller.ts',
        find: '?? 0) >= untaggedKeptMs,',
        replace: '?? 0) >= 30_000,',
      },
      { file: 'actors/leader/controllers/images/controller.ts', find: '!pinned.has(digest)', replace: 'true' },
    ],
  },
  {
    name: 'certificate-renewed-late',
    area: 'controllers',
    oracle: 'certificates-as-told',
    draw: { classes: [], users: ['publisher'] },
    what: 'a certificate is renewed only when it has expired',
    edits: [
      {
        file: 'cluster/objects/network/acme-secret.ts',
        find: 'whenLeft(held, acmeLimits.renewalShare)',
        replace: 'held.notAfterMs',
      },
    ],
  },
  {
    name: 'shared-secret-lacks-hosts',
    area: 'controllers',
    oracle: 'certificates-as-told',
    draw: { classes: [], users: ['publisher'] },
    what: "of the Ingresses that share a Secret, only the oldest one's hosts are ordered",
    edits: [
      {
        file: 'cluster/state/ingress/acme.ts',
        find: 'group.flatMap(({ hosts }) => hosts)',
        replace: 'group.slice(0, 1).flatMap(({ hosts }) => hosts)',
      },
    ],
  },
  {
    name: 'certificate-copy-stays-old',
    area: 'controllers',
    oracle: 'certificates-as-told',
    draw: { classes: [], users: ['publisher'] },
    what: "Traefik's copy of a certificate is never updated",
    edits: [
      {
        file: 'actors/leader/controllers/ingress/certificate-copies.ts',
        find: 'sameContent(stored.data, data) ? []',
        replace: 'true ? []',
      },
    ],
  },
  {
    name: 'problem-never-ends',
    area: 'controllers',
    oracle: 'told-once',
    draw: { classes: ['outage', 'power'], users: ['subscriber'], minutes: 4 },
    what: 'the end of a problem is not sent',
    edits: [{ file: `${notifier}/changes.ts`, find: '[...starts, ...ends]', replace: 'starts' }],
  },
  {
    name: 'failed-alarm-counts-as-sent',
    area: 'controllers',
    oracle: 'told-once',
    draw: { classes: ['outage', 'power', 'partition'], users: ['subscriber'], minutes: 4 },
    what: 'a member takes a message about its quorum as sent, although the call failed',
    edits: [{ file: `${notifier}/quorum-alarm.ts`, find: 'failure === null ||', replace: 'true ||' }],
  },
  {
    name: 'one-heartbeat-only',
    area: 'controllers',
    oracle: 'told-once',
    draw: { classes: [], users: ['subscriber'] },
    what: 'each leader sends a single heartbeat',
    edits: [
      {
        file: `${notifier}/reporter.ts`,
        find: 'atMs - lastBeat.atMs < notificationLimits.heartbeatMs',
        replace: 'true',
      },
    ],
  },
  {
    name: 'schedule-never-falls-due',
    area: 'controllers',
    oracle: 'one-backup-at-a-time',
    draw: { classes: [], users: ['archivist'] },
    what: 'the next backup is counted from now, and not from the last one',
    edits: [
      {
        file: 'actors/member/status/backups/backup-times.ts',
        find: 'timeAfter(schedule, startedAtMs)',
        replace: 'timeAfter(schedule, nowMs)',
      },
    ],
  },
  {
    name: 'refusal-from-stale-state',
    area: 'api',
    oracle: 'linearizable-history',
    draw: { classes: ['links', 'clog', 'partition', 'gray'], users: ['registrar-1', 'registrar-2', 'registrar-3'] },
    what: 'a peer that lags refuses a write by its own state',
    edits: [
      {
        file: 'actors/member/serving/serving.ts',
        find: "case 'linearizable': return",
        replace: "case 'linearizable': return isWrite(incoming) ? evaluate(incoming, 'fresh') :",
      },
    ],
  },
  {
    name: 'agents-fail-together',
    area: 'controllers',
    oracle: 'services-as-told',
    draw: { classes: ['throws'], users: ['networker'], chaosOnly: true },
    what: 'while one agent is down, those after it hear nothing',
    edits: [
      {
        file: 'actors/agents/agents.ts',
        find: 'for (const agent of active) agent.call(work);',
        replace: 'for (const agent of active) if (agent.isDown()) break; else agent.call(work);',
      },
    ],
  },
];
