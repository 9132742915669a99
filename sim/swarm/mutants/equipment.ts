// Deliberate bugs in the image store, in volume tasks, in device plugins and in CSI.

import type { Draw, Mutant } from './mutant.ts';

const drawFor = (user: string): Draw => ({ peers: 3, classes: ['ambush', 'crash'], users: [user], chaosOnly: true });

export const equipmentMutants: readonly Mutant[] = [
  {
    name: 'sweep-takes-listed-copy',
    area: 'controllers',
    oracle: 'images-are-kept',
    draw: drawFor('pusher'),
    what: 'a node keeps only the images that are short of copies',
    edits: [
      {
        file: 'actors/agents/images/duties.ts',
        find: 'image.copies.includes(node) || isShort(image)',
        replace: 'isShort(image)',
      },
    ],
  },
  {
    name: 'pod-starts-during-restore',
    area: 'controllers',
    oracle: 'data-moves-whole',
    draw: drawFor('archivist'),
    what: 'a pod does not wait until its claim has been restored',
    edits: [
      {
        file: 'cluster/state/backups/volume-tasks.ts',
        find: 'if (task === null) continue;',
        replace: 'if (true) continue;',
      },
    ],
  },
  {
    name: 'claim-stays-open-in-a-move',
    area: 'controllers',
    oracle: 'data-moves-whole',
    draw: drawFor('archivist'),
    what: 'pods return to the old volume while it is copied, and nobody notices',
    edits: [
      {
        file: 'cluster/state/backups/volume-tasks.ts',
        find: "?? 'preparing') !== 'preparing';",
        replace: "?? 'preparing') === 'stopping';",
      },
      {
        file: 'actors/agents/volume-tasks/steps.ts',
        find: 'if (user === undefined) answer(',
        replace: 'if (true) answer(',
      },
      {
        file: 'actors/leader/controllers/volume-task/move.ts',
        find: 'if (user !== undefined) return',
        replace: 'if (false) return',
      },
    ],
  },
  {
    name: 'late-backup-reports',
    area: 'controllers',
    oracle: 'one-backup-at-a-time',
    draw: drawFor('archivist'),
    what: 'a backup that was taken over from reports the result',
    edits: [
      {
        file: 'actors/member/serving/routes/backups/backup-schedule.ts',
        find: 'record.run?.id !== id)',
        replace: 'false)',
      },
    ],
  },
  {
    name: 'devices-freed-while-in-use',
    area: 'controllers',
    oracle: 'devices-as-told',
    draw: drawFor('gadgeteer'),
    what: "a pod gets the devices of the node's other pods",
    edits: [
      {
        file: 'actors/agents/kubelet/devices.ts',
        find: 'livePods: livePods(),',
        replace: 'livePods: [pod.metadata.uid],',
      },
    ],
  },
  {
    name: 'disk-detached-while-in-use',
    area: 'controllers',
    oracle: 'attached-while-mounted',
    draw: drawFor('attacher'),
    what: 'a disk is detached before its node has unmounted it',
    edits: [
      {
        file: 'actors/leader/controllers/volume/attachments.ts',
        find: 'return !inUse.some((name) => isNameOf(attachment, name));',
        replace: 'return true;',
      },
    ],
  },
];
