// What `shoal status` says about workers: on a member, and on a worker's own machine.

import type { PeerStatus } from '../../../actors/member/status/status.ts';

type Workers = NonNullable<PeerStatus['workers']>;

/** More would push the members and the problems off the screen. */
const rowsMax = 20;

export const workerColumns = ['WORKER', 'STATUS', 'LIVENESS', 'SERVED BY', 'VERSION'];

const isWell = ({ ready, liveness, promoting }: Workers[number]): boolean =>
  ready && liveness === 'alive' && !promoting;

/** Of many workers, only those that need attention. */
export function workerRows(workers: Workers): string[][] {
  const shown = workers.length <= rowsMax ? workers : workers.filter((worker) => !isWell(worker));
  return shown
    .toSorted((a, b) => (a.name < b.name ? -1 : 1))
    .slice(0, rowsMax)
    .map(({ name, ready, promoting, liveness, servedBy, version }) => [
      name,
      `${ready ? 'Ready' : 'NotReady'}${promoting ? ',Promoting' : ''}`,
      liveness,
      servedBy ?? '-',
      version ?? '-',
    ]);
}

export function describeWorkers(workers: Workers): string {
  const summary = `Workers: ${workers.filter(({ ready }) => ready).length} of ${workers.length} Ready.`;
  return workers.length <= rowsMax ? summary : `${summary} \`shoal status -o json\` lists them all.`;
}

export async function showOwnStatus(dir: string, output: 'text' | 'json'): Promise<void> {
  const [{ checkWorker }, { readSettings }] = await Promise.all([
    import('../../admin/doctor/worker.ts'),
    import('../../peer/settings.ts'),
  ]);
  const name = readSettings(dir)?.name ?? '',
    { status, message } = await checkWorker(dir, name);
  console.log(
    output === 'json'
      ? JSON.stringify({ name, role: 'worker', ready: status === 'ok', message }, null, 2)
      : `${message}.\nFor the whole cluster, run \`shoal status\` on a member, or pass an administrator's --kubeconfig.`,
  );
}
