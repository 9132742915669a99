// Starts and stops the installed service, and takes its peer out of the cluster.

import { existsSync } from 'node:fs';
import { conditionOf } from '../../../cluster/objects/conditions.ts';
import type { Node } from '../../../cluster/objects/types.ts';
import { openLocalClient } from '../../client/requests.ts';
import { within } from '../../client/waiting.ts';
import { flushFileSystems } from '../../host/flush.ts';
import { readSettings } from '../../peer/settings.ts';
import { serviceName, servicePaths } from './service-unit.ts';
import { journalSince, servicePid, systemctl } from './systemd.ts';
import { requestLeave } from '../../client/leave.ts';
import { messageOf } from '../../../cluster/error-message.ts';

/** Enough for a slow machine to copy a large state. */
const readyTimeoutMs = 300_000;
const readyPollMs = 1_000;

/** Enough for another member to catch up and take over this one's vote. */
const leaveTimeoutMs = 120_000;
const leavePollMs = 200;

/** `onJoined` runs once the peer has its cluster's state, which can be before its node is Ready. */
export async function startService(
  dir: string,
  name: string,
  report: (journal: string) => void,
  onJoined: () => Promise<void>,
): Promise<void> {
  const startedMs = Date.now();
  await systemctl('enable', '--no-reload', serviceName);
  // Once the peer has joined, the cluster counts on its return after a power cut.
  await flushFileSystems([servicePaths.unit]);
  await systemctl('daemon-reload');
  await systemctl('restart', serviceName);
  const pid = await servicePid();
  let hasJoined = false;
  const outcome = await within({ pollMs: readyPollMs, timeoutMs: readyTimeoutMs }, async () => {
    if (pid === 0 || !existsSync(`/proc/${pid}`)) return 'exited';
    const node = await ownNode(dir, name);
    if (node !== null && !hasJoined) await onJoined();
    hasJoined ||= node !== null;
    return conditionOf(node?.status?.conditions, 'Ready')?.status === 'True' ? 'ready' : undefined;
  });
  if (outcome === 'ready') return;
  report(await journalSince(startedMs));
  if (outcome === null) throw new Error(`the service runs, but ${name} is not Ready yet; see \`journalctl -u shoal\``);
  // A refused newcomer would fail again at every restart.
  if (readSettings(dir)?.membership !== 'member') await systemctl('disable', '--no-reload', '--now', serviceName);
  throw new Error('the peer exited; fix the cause above and run `shoal install` again');
}

async function ownNode(dir: string, name: string): Promise<Node | null> {
  try {
    const { status, body, warning } = await openLocalClient(dir).send('GET', `/api/v1/nodes/${name}`);
    // A warning means that the answer comes from stored state, without a quorum.
    return status === 200 && warning === '' ? (JSON.parse(body) as Node) : null;
  } catch {
    return null;
  }
}

/** The API only accepts the request. Stopping a voter before its removal commits could cost the quorum. */
export async function leaveCluster(
  dir: string,
  report: (line: string) => void,
  abandonLocalData: boolean = false,
): Promise<void> {
  report(await requestLeave(openLocalClient(dir), { abandonLocalData }).catch(explainRefusal));
  const hasLeft = (): boolean => readSettings(dir)?.membership === 'left';
  if (!(await within({ pollMs: leavePollMs, timeoutMs: leaveTimeoutMs }, hasLeft)))
    throw new Error('the peer has not left its cluster yet; check `shoal status` and try again');
}

export async function askPeer<T>(dir: string, method: string, route: string, body?: unknown): Promise<T> {
  try {
    return await openLocalClient(dir).json<T>(method, `/shoal/v1/${route}`, body);
  } catch (error) {
    return explainRefusal(error);
  }
}

function explainRefusal(error: unknown): never {
  throw new Error(
    `the peer can't leave its cluster: ${messageOf(error)}; ` + 'to uninstall anyway, run `systemctl stop shoal` first',
    { cause: error },
  );
}

export async function stopService(): Promise<void> {
  await systemctl('disable', '--no-reload', '--now', serviceName);
  // Otherwise systemd lists a failed unit even after its file is gone. It rejects this for a unit that it has unloaded.
  await systemctl('reset-failed', serviceName).catch(() => undefined);
}
