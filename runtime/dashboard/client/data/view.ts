// The overview as the pages use it, and the tone in which they show each status.

import type {
  ApplicationView,
  ClaimView,
  NodeView,
  Overview,
  PodView,
  Workloads,
} from '../../../../cluster/protocol/dashboard.ts';
import { dashboardPath, getJson } from './api.ts';
import { byName } from './format.ts';
import type { Route } from './route.ts';

export type Tone = 'good' | 'warn' | 'bad' | 'idle' | 'info';

export interface Marked {
  readonly status: string;
  readonly tone: Tone;
}
export interface ShownPod extends PodView {
  readonly tone: Tone;
}
export interface ShownNode extends Omit<NodeView, 'status'>, Marked {}
export interface ShownApplication extends ApplicationView, Marked {
  readonly pods: readonly ShownPod[];
  /** `2/3`. */
  readonly ready: string;
}

export interface View extends Overview {
  readonly workloads: Workloads;
  readonly receivedMs: number;
  readonly nodes: readonly ShownNode[];
  readonly pods: readonly ShownPod[];
  readonly applications: readonly ShownApplication[];
  readonly claims: readonly ClaimView[];
}

export interface PageProps {
  readonly view: View;
  readonly route: Route;
}

const nodeTones = { Ready: 'good', Cordoned: 'idle', Suspect: 'warn', NotReady: 'warn', Unreachable: 'bad' } as const;
const podTones = { ready: 'good', waiting: 'warn', failing: 'bad', ended: 'idle' } as const;

export async function loadView(namespace: string, previous: View | null): Promise<View> {
  const overview = await getJson<Overview>(
    dashboardPath('overview', { namespace, revision: `${previous?.revision ?? ''}` }),
  );
  const workloads = overview.workloads ?? previous?.workloads;
  if (workloads === undefined) throw new Error('the peer sent no workloads');
  const nodes = (overview.cluster?.nodes ?? []).map((node) => ({ ...node, tone: nodeTones[node.status] })).sort(byName);
  const unreachable = new Set(nodes.filter(({ status }) => status === 'Unreachable').map(({ name }) => name));
  // The status of a pod on an unreachable node is only what that node last reported.
  const pods = workloads.pods
    .map((pod): ShownPod =>
      unreachable.has(pod.node) && pod.health !== 'ended'
        ? { ...pod, status: 'Unknown', tone: 'idle' }
        : { ...pod, tone: podTones[pod.health] },
    )
    .sort(byName);
  const podsOf = Map.groupBy(pods, ({ application }) => application);
  const applications = workloads.applications.map((application) =>
    withHealth(application, podsOf.get(application.id) ?? [], workloads),
  );
  return { ...overview, workloads, nodes, pods, applications, claims: workloads.claims ?? [], receivedMs: Date.now() };
}

/** Why an application is not healthy: its own cause, or that of its worst pod. */
export function causeOf({ cause, pods }: ShownApplication): string {
  const worst = ['bad', 'warn'].flatMap((tone) => pods.filter((pod) => pod.tone === tone));
  const stranded = pods.find(({ status }) => status === 'Unknown');
  return (
    cause ||
    (stranded && `node ${stranded.node} is unreachable`) ||
    worst.find((pod) => pod.cause)?.cause ||
    (worst[0]?.status ?? 'some of its pods have not been created; see its events')
  );
}

function withHealth(application: ApplicationView, pods: readonly ShownPod[], workloads: Workloads): ShownApplication {
  const ready = pods.filter(({ tone }) => tone === 'good').length;
  const desired = application.desired ?? pods.filter(({ health }) => health !== 'ended').length;
  const shown = (status: string, tone: Tone): ShownApplication => ({
    ...application,
    pods,
    status,
    tone,
    ready: `${ready}/${desired}`,
  });
  if (application.outcome) {
    return { ...shown(application.outcome, application.outcome === 'Failed' ? 'bad' : 'idle'), ready: '–' };
  }
  if (application.kind === 'Pod' && pods[0]?.status === 'Completed')
    return { ...shown('Completed', 'idle'), ready: '–' };
  const needed = application.needed ?? 1;
  if (ready >= Math.max(desired, needed)) return shown('Healthy', 'good');
  if (workloads.omitted > 0 || !workloads.namespaces.includes(application.namespace)) {
    return { ...shown('Unknown', 'idle'), ready: '–' };
  }
  if (desired === 0) return shown('Idle', 'idle');
  if (application.kind.endsWith('Job')) {
    return shown(pods.some(({ health }) => health === 'failing') ? 'Has failed pods' : 'Starting', 'warn');
  }
  return ready >= needed ? shown('Degraded', 'warn') : shown('Down', 'bad');
}
