// The overview as the pages use it, and the tone in which they show each status.

import type {
  ApplicationView,
  ClaimView,
  NodeView,
  Overview,
  PodView,
  ProblemView,
  Workloads,
} from '../../../../cluster/protocol/dashboard.ts';
import { dashboardPath, getJson } from './api.ts';
import type { Route } from './route.ts';

export type Tone = 'good' | 'warn' | 'bad' | 'idle' | 'info';

export interface Marked {
  readonly status: string;
  readonly tone: Tone;
}
export interface ShownPod extends PodView {
  readonly tone: Tone;
  /** Its node is unreachable. */
  readonly isStranded?: true;
}
export interface ShownNode extends Omit<NodeView, 'status'>, Marked {}
export interface ShownApplication extends ApplicationView, Marked {
  readonly pods: readonly ShownPod[];
  /** `2/3`. */
  readonly ready: string;
  /** The problem that gives it its status. */
  readonly problem?: ProblemView;
}

export interface Answer extends Overview {
  readonly workloads: Workloads;
  readonly receivedMs: number;
}

export interface View extends Answer {
  /** No peer answers. */
  readonly isLost: boolean;
  /** The state may have changed unseen: no peer answers, or this one has lost the log. */
  readonly isOutdated: boolean;
  /** Worst first. */
  readonly problems: readonly ProblemView[];
  readonly nodes: readonly ShownNode[];
  readonly pods: readonly ShownPod[];
  readonly applications: readonly ShownApplication[];
  readonly claims: readonly ClaimView[];
}

export interface PageProps {
  readonly view: View;
  readonly route: Route;
}

export async function loadAnswer(namespace: string, previous: Answer | null): Promise<Answer> {
  const overview = await getJson<Overview>(
    dashboardPath('overview', { namespace, revision: `${previous?.revision ?? ''}` }),
  );
  const workloads = overview.workloads ?? previous?.workloads;
  if (workloads === undefined) throw new Error('the peer sent no workloads');
  return { ...overview, workloads, receivedMs: Date.now() };
}
