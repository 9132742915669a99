// `shoal notify`: sets, tests, shows or removes the webhook and the heartbeat URL. It never prints either.

import { text as readText } from 'node:stream/consumers';
import type { Command } from 'commander';
import type { PeerStatus } from '../../actors/peer/status.ts';
import { notificationLimits } from '../../cluster/limits/notifications.ts';
import {
  notifySecret,
  notifySettingsIn,
  notifyTestPath,
  receivers,
  receiverUrl,
} from '../../cluster/objects/records/notifications.ts';
import type { NotifySettings, Receiver } from '../../cluster/objects/records/notifications.ts';
import type { KubeObject } from '../../cluster/objects/types.ts';
import { nullIfMissing } from '../../sdk/client.ts';
import type { ClientFlags, RawClient } from '../client/requests.ts';
import { WrongCall } from './terminal/arguments.ts';

interface NotifyFlags extends ClientFlags {
  readonly heartbeat?: string;
  readonly name?: string;
  readonly releases?: boolean;
  readonly resume?: boolean;
  readonly test?: boolean;
  readonly off?: boolean;
}

type Settings = Omit<NotifySettings, 'webhookGeneration'>;

const secretsPath = `/api/v1/namespaces/${notifySecret.namespace}/secrets`;
const secretPath = `${secretsPath}/${notifySecret.name}`;

export function addNotify(program: Command): Command {
  return program
    .command('notify')
    .description("send the cluster's problems to a webhook, such as that of Slack, Mattermost, Discord, Teams or ntfy")
    .argument('[url]', 'the webhook; - reads it from standard input, and none removes it')
    .option('--heartbeat <url>', 'a URL that the leader gets every minute; also takes - and none')
    .option('--name <name>', 'what messages call this cluster')
    .option('--releases', 'also send each deployment and rollback of a compose project')
    .option('--no-releases', 'stop sending those')
    .option('--resume', 'end the pause that follows a restore of the cluster')
    .option('--test', 'call the webhook and the heartbeat URL once')
    .option('--off', 'remove all of these settings')
    .action(notify);
}

async function notify(url: string | undefined, flags: NotifyFlags): Promise<void> {
  const change = await changeOf(url, flags);
  const isChanged = Object.keys(change).length > 0;
  if (flags.off && (isChanged || flags.test)) throw new WrongCall('--off takes no other setting');
  const { createIn, openClient } = await import('../client/requests.ts');
  const client = openClient(flags);
  const secret = await readSecret(client);
  if (flags.off) {
    if (secret !== null) await client.json('DELETE', secretPath).catch(nullIfMissing);
    return console.log('Notifications are off.');
  }
  const settings = { webhook: '', heartbeat: '', name: '', ...(secret && notifySettingsIn(secret)), ...change };
  const tested = receivers.filter((receiver) => settings[receiver] !== '' && (flags.test || receiver in change));
  if (flags.test && tested.length === 0) throw new Error('there is nothing to test; run `shoal notify URL` first');
  for (const receiver of tested) await test(client, receiver, settings, isChanged);
  if (isChanged) {
    const data = Object.fromEntries(
      Object.entries(change).map(([key, text]) => [key, Buffer.from(text).toString('base64')]),
    );
    if (secret === null) await createIn(client, secretsPath, { metadata: notifySecret, data });
    else await client.json('PATCH', secretPath, { data });
  }
  console.log(describe(settings));
  if (tested.length > 0 || isChanged) return;
  const { problems = [] } = await client.json<Partial<PeerStatus>>('GET', '/shoal/v1/status');
  for (const { reason, message } of problems) if (reason === 'NotificationFailed') console.log(`- ${message}`);
}

/** The URLs are checked here, because the parser's errors would quote them. */
async function changeOf(
  webhook: string | undefined,
  { heartbeat, name, releases, resume }: NotifyFlags,
): Promise<Partial<Settings>> {
  if (webhook === '-' && heartbeat === '-') throw new WrongCall('only one URL can come from standard input');
  if (name !== undefined && name.length > notificationLimits.nameCharsMax)
    throw new WrongCall(`--name may have at most ${notificationLimits.nameCharsMax} characters`);
  return {
    ...(webhook !== undefined && { webhook: await urlOf('webhook', webhook) }),
    ...(heartbeat !== undefined && { heartbeat: await urlOf('heartbeat', heartbeat) }),
    ...(name !== undefined && { name }),
    ...(releases !== undefined && { releases: String(releases) }),
    ...(resume === true && { paused: '' }),
  };
}

async function urlOf(receiver: Receiver, argument: string): Promise<string> {
  if (argument === 'none') return '';
  const text = (argument === '-' ? await readText(process.stdin) : argument).trim();
  if (receiverUrl(text) === null)
    throw new WrongCall(`the ${receiver} must be one URL that starts with https:// or http://`);
  return text;
}

async function readSecret(client: RawClient): Promise<KubeObject | null> {
  const { status, body } = await client.send('GET', secretPath);
  if (status === 404) return null;
  return status === 200 ? (JSON.parse(body) as KubeObject) : client.json('GET', secretPath);
}

async function test(client: RawClient, receiver: Receiver, settings: Settings, isChanged: boolean): Promise<void> {
  const request = { receiver, url: settings[receiver], name: settings.name };
  const { failure } = await client.json<{ failure: string | null }>('POST', notifyTestPath, request);
  if (failure !== null)
    throw new Error(
      `the cluster's call to the ${receiver} failed: ${failure}${isChanged ? '. Nothing was changed' : ''}`,
    );
  if (receiver === 'heartbeat') return console.log('The heartbeat URL answered.');
  // A receiver may answer before it posts the message, as Teams does.
  console.log('The webhook accepted a test message. Check that it has appeared.');
}

function describe({ webhook, heartbeat, releases, paused }: Settings): string {
  if (paused === 'true') return 'Notifications are paused since the restore. Resume them with `shoal notify --resume`.';
  return [
    webhook === ''
      ? 'No webhook is set. Set one with `shoal notify URL`.'
      : `Problems that last ${notificationLimits.settleMs / 1000} s go to the webhook, and so does their end.`,
    ...(webhook !== '' && releases === 'true' ? ['So do deployments and rollbacks.'] : []),
    heartbeat === ''
      ? 'No heartbeat is set, so nobody is told if the whole cluster is gone. Set one with --heartbeat URL.'
      : 'The leader calls the heartbeat URL every minute.',
  ].join('\n');
}
