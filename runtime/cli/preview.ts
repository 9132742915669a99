// `shoal preview open|keep|close|list`.

import { previewsPath } from '../../cluster/objects/records/previews.ts';
import type { PreviewSummary } from '../../cluster/objects/records/previews.ts';
import { keepPreviewAnnotation, protectedAnnotation } from '../../cluster/objects/records/projects/protection.ts';
import { humanDuration } from '../../cluster/objects/values/time.ts';
import { ApiError } from '../../sdk/client.ts';
import type { OutputFlag } from '../../sdk/output-option.ts';
import { projectClient } from '../admin/deploy/live/client.ts';
import { namespaceOf } from '../admin/deploy/translate/translate.ts';
import { computer } from '../client/computer.ts';
import { endpointOf } from '../client/kubeconfig.ts';
import type { ClientFlags } from '../client/requests.ts';
import { within } from '../client/waiting.ts';
import { table } from '../client/table.ts';

/** Its pods get their grace periods. */
const closeMsMax = 10 * 60_000;

const pathOf = (name: string): string => `${previewsPath}/${encodeURIComponent(name)}`;

export async function open(name: string, flags: ClientFlags): Promise<void> {
  const preview = await projectClient(endpointOf(flags)).request<PreviewSummary>('PUT', pathOf(name));
  const end =
    preview.state === 'protected' ? "It is kept, and doesn't expire." : `It expires in about ${timeLeft(preview)}.`;
  computer().console.log(`The preview ${name} is open. ${end} Deploy to it with \`shoal deploy -p ${name}\`.`);
}

export async function keep(name: string, flags: ClientFlags & { readonly off?: boolean }): Promise<void> {
  const client = projectClient(endpointOf(flags));
  const { items } = await client.request<{ items: PreviewSummary[] }>('GET', previewsPath);
  const preview = items.find((each) => each.name === name && each.state !== 'closing');
  if (preview === undefined) throw new Error(`there is no open preview ${name}; see \`shoal preview list\``);
  const annotations = { [keepPreviewAnnotation]: flags.off === true ? null : 'true', [protectedAnnotation]: null };
  await client.patch(namespaceOf({ namespace: name }), { metadata: { annotations } }).catch((error: unknown) => {
    if (!(error instanceof ApiError && error.code === 403)) throw error;
    throw new Error(`only an administrator can change whether the preview ${name} expires`);
  });
  computer().console.log(
    flags.off === true
      ? `The preview ${name} expires in about ${timeLeft(preview)}, and backups leave its volumes out.`
      : `The preview ${name} no longer expires, and backups include its volumes.`,
  );
}

/** Waits until it is gone, because it counts against the grant until then. */
export async function close(name: string, flags: ClientFlags): Promise<void> {
  const client = projectClient(endpointOf(flags));
  const { isGone } = await client.request<{ isGone: boolean }>('DELETE', pathOf(name));
  if (isGone) return computer().console.log(`There is no preview ${name}.`);
  async function hasClosed(): Promise<boolean> {
    const { items } = await client.request<{ items: PreviewSummary[] }>('GET', previewsPath);
    return !items.some((each) => each.name === name && each.state === 'closing');
  }
  if (!(await within({ pollMs: 1_000, timeoutMs: closeMsMax }, hasClosed)))
    throw new Error(`the preview ${name} is still closing; see \`kubectl describe namespace ${name}\``);
  computer().console.log(`The preview ${name} is closed, and its volumes are deleted.`);
}

export async function list(flags: ClientFlags & OutputFlag): Promise<void> {
  const { items } = await projectClient(endpointOf(flags)).request<{ items: PreviewSummary[] }>('GET', previewsPath);
  const { log } = computer().console;
  if (flags.output === 'json') return log(JSON.stringify(items, null, 2));
  const rows = items.map((each) => [each.name, each.holder, each.state, each.state === 'open' ? timeLeft(each) : '-']);
  log(rows.length === 0 ? 'There are no previews.' : table(['NAME', 'HOLDER', 'STATE', 'EXPIRES IN'], rows));
}

const timeLeft = ({ leftMs }: PreviewSummary): string => humanDuration(Math.max(0, leftMs));
