// Pods as a table, as named chips, or as marks where space is short.

import type { VNode } from 'preact';
import { durationText } from '../../../../cluster/objects/values/amounts.ts';
import type { PodUse } from '../../../../cluster/protocol/dashboard.ts';
import { plural } from '../data/format.ts';
import { tonesByUrgency } from '../data/health.ts';
import { href } from '../data/route.ts';
import type { ShownPod } from '../data/view.ts';
import { Status, Table } from './layout.tsx';
import { NoneListed } from './notices.tsx';
import { useTexts } from './usage.tsx';

/** What a chip or a mark needs. */
export type MapPod = Pick<ShownPod, 'namespace' | 'name' | 'node' | 'status' | 'tone'>;

interface Pods<Pod = MapPod> {
  readonly pods: readonly Pod[];
}

const marksMax = 60;

const podHref = ({ namespace, name }: MapPod): string => href(['pods', namespace, name]);
const describe = ({ namespace, name, status }: MapPod): string => `${namespace}/${name}: ${status}`;

export const PodLink = ({ pod }: { pod: ShownPod }): VNode => <a href={podHref(pod)}>{pod.name}</a>;

export const NodeLink = ({ name }: { name: string }): VNode =>
  name === '' ? <span class="muted">Not scheduled</span> : <a href={href(['nodes', name])}>{name}</a>;

export function PodTable({ pods, nowMs, uses }: Pods<ShownPod> & { nowMs: number; uses?: readonly PodUse[] }): VNode {
  if (pods.length === 0) return <NoneListed title="No pods" isFiltered={false} />;
  const used = (pod?: ShownPod): Record<string, string> =>
    uses === undefined
      ? {}
      : useTexts(uses.find(({ namespace, name }) => namespace === pod?.namespace && name === pod.name));
  return (
    <Table columns={['Pod', 'Status', 'Namespace', 'Node', ...Object.keys(used()), 'Restarts', 'Age']}>
      {pods.map((pod) => (
        <tr key={podHref(pod)}>
          <td>
            <PodLink pod={pod} />
          </td>
          <td>
            <Status {...pod} />
          </td>
          <td>{pod.namespace}</td>
          <td>
            <NodeLink name={pod.node} />
          </td>
          {Object.entries(used(pod)).map(([name, text]) => (
            <td key={name}>{text}</td>
          ))}
          <td>{pod.restarts}</td>
          <td>{durationText(nowMs - Date.parse(pod.created))}</td>
        </tr>
      ))}
    </Table>
  );
}

export function PodChips({ pods }: Pods): VNode {
  return (
    <ul class="chips">
      {pods.map((pod) => (
        <li key={podHref(pod)}>
          <a href={podHref(pod)} title={describe(pod)} aria-label={describe(pod)}>
            <i class={`mark ${pod.tone}`} />
            <span>{pod.name}</span>
            {pod.tone !== 'good' && <small>{pod.status}</small>}
          </a>
        </li>
      ))}
    </ul>
  );
}

/** Marks are not tab stops. The keyboard reaches these pods through the page of their node or application. */
export function PodMarks({ pods }: Pods): VNode {
  const shown = pods
    .toSorted((a, b) => tonesByUrgency.indexOf(a.tone) - tonesByUrgency.indexOf(b.tone))
    .slice(0, marksMax);
  const healthy = pods.filter(({ tone }) => tone === 'good').length;
  return (
    <div class="marks" role="img" aria-label={`${plural(pods.length, 'pod')}, ${healthy} healthy`}>
      {shown.map((pod) => (
        <a key={podHref(pod)} class={`mark ${pod.tone}`} href={podHref(pod)} title={describe(pod)} tabIndex={-1} />
      ))}
      {pods.length > marksMax && <small>+{pods.length - marksMax}</small>}
    </div>
  );
}
