// Reports what a deployment has done to the project's sites.

import type { Pod } from '../../../cluster/objects/types.ts';
import { isActive } from '../../../cluster/objects/kinds/pod-state.ts';
import type { Client } from '../../../sdk/client.ts';
import { podKind, serviceOf } from '../deploy/live/installed.ts';
import { visitAfter } from '../deploy/rollout/site-checks.ts';
import type { CheckedSite, SiteVerdict } from '../deploy/rollout/site-checks.ts';
import { computer } from '../../client/computer.ts';
import type { ClientFlags } from '../../client/requests.ts';
import { lastLinesOf, warn } from './report.ts';

/** How many pods' logs to show for a broken site. Any of its replicas may have served the failed request. */
const podsShownMax = 3;

export interface SiteFailure {
  readonly text: string;
  readonly services: readonly string[];
  readonly kind: 'broken' | 'stalled' | 'looping';
}

export interface SiteOptions {
  /** How long a site that worked may hang or answer 503 before it fails. Without it, that is only a warning. */
  readonly stallMs: number | undefined;
  readonly onChecked: ((verdicts: readonly SiteVerdict[]) => void) | undefined;
}

/** Says which sites are broken or lack a guard. Null if none. */
export async function judgeSites(
  client: Client,
  sites: readonly CheckedSite[],
  flags: ClientFlags,
  { stallMs, onChecked }: SiteOptions,
): Promise<SiteFailure | null> {
  const verdicts = await visitAfter(client, sites, computer(), computer().console.error, stallMs);
  onChecked?.(verdicts);
  for (const { state, text } of verdicts) if (['maintenance', 'failing', 'silent'].includes(state)) warn(text);
  for (const { site } of verdicts.filter(({ isTurnedAway }) => isTurnedAway))
    computer().console.log(`https://${site.host} turns strangers away, so the page behind its guards was not checked.`);
  const failures = verdicts.filter(({ state }) => ['broken', 'stalled', 'open'].includes(state));
  if (failures.length === 0) return null;
  const lines: string[] = [];
  for (const [ingress, own] of Map.groupBy(failures, ({ site }) => site.ingress)) {
    lines.push(...own.map(({ text }) => `${serviceOf(ingress)} failed: ${text}.`));
    if (own.some(({ state }) => state === 'open')) lines.push('See `shoal ingress domains`.');
    else
      lines.push(
        ...(await logsOf(client, flags, ingress).catch(({ message }: Error) => [`Can't read its log: ${message}`])),
      );
  }
  return {
    text: lines.join('\n'),
    services: failures.flatMap(({ site }) => serviceOf(site.ingress) ?? []),
    kind: kindOf(failures),
  };
}

function kindOf(failures: readonly SiteVerdict[]): SiteFailure['kind'] {
  if (failures.some(({ state }) => state === 'stalled')) return 'stalled';
  return failures.some(({ isLoop }) => isLoop) ? 'looping' : 'broken';
}

async function logsOf(client: Client, flags: ClientFlags, ingress: CheckedSite['ingress']): Promise<string[]> {
  const { items } = await client.list<Pod>(podKind, { namespace: ingress.metadata.namespace });
  const service = serviceOf(ingress) ?? '';
  const pods = items.filter((pod) => serviceOf(pod) === service && isActive(pod)).slice(0, podsShownMax);
  const logs = await Promise.all(pods.map((pod) => lastLinesOf(flags, pod, service)));
  return logs.flat();
}
