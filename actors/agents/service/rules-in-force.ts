// Acts on what the node's rules do, as opposed to what they are about to: it makes Traefik give up its kept connections
// once a Service's rules have changed, and tells when no rule leads to a pod any more.

import { drainLimits } from '../../../cluster/limits/drain.ts';
import type { Route } from '../../../cluster/ports/traffic.ts';
import type { PeerServices, RouteQuestion } from '../../core/services.ts';
import { callMsMax, changedAddresses, renewConnections } from './kept-connections.ts';

export interface RulesInForce {
  /** These routes, which follow from the present state, have been given to the traffic port. */
  drawn(routes: readonly Route[]): void;
  /** Calls `done` once the rules have dropped the address. It never does if that takes longer than a drain. */
  whenDropped(question: RouteQuestion, done: () => void): void;
}

interface OpenQuestion extends RouteQuestion {
  readonly untilMs: number;
  readonly done: () => void;
}

const retryMs = 1_000;

export function trackRulesInForce(services: PeerServices): RulesInForce {
  const { host } = services;
  let routes: readonly Route[] = [];
  let revision = -1;
  let isConfirming = false;
  let retryTimer: unknown;
  let questions: readonly OpenQuestion[] = [];
  /** The cluster IPs whose kept connections are due for renewal. */
  const changed = new Set<string>();

  function review(): void {
    const port = host?.ports.rules;
    if (isConfirming || host === undefined || port === undefined) return;
    const answered = questions.filter((each) => each.revision <= revision && !leadsTo(routes, each.ip));
    const due = [...changed];
    if (answered.length === 0 && due.length === 0) return;
    changed.clear();
    isConfirming = true;
    const op = host.expect('rules', callMsMax, (isLoaded) => {
      isConfirming = false;
      if (isLoaded !== true) return retry(due);
      questions = questions.filter((each) => !answered.includes(each));
      if (due.length > 0) renewConnections(services, due, () => retry(due));
      for (const { done } of answered) done();
      review();
    });
    port.confirm(op);
  }

  function retry(due: readonly string[]): void {
    for (const ip of due) changed.add(ip);
    services.clock.clearTimeout(retryTimer);
    retryTimer = services.clock.setTimeout(review, retryMs);
  }

  function forgetLate(): void {
    questions = questions.filter(({ untilMs }) => untilMs > services.nowMs());
  }

  return {
    drawn(next) {
      for (const ip of changedAddresses(routes, next)) changed.add(ip);
      routes = next;
      revision = services.state().revision;
      forgetLate();
      review();
    },
    whenDropped(question, done) {
      forgetLate();
      if (questions.length >= drainLimits.podsMax) return;
      questions = [...questions, { ...question, done, untilMs: services.nowMs() + drainLimits.seconds * 1_000 }];
      review();
    },
  };
}

function leadsTo(routes: readonly Route[], podIP: string): boolean {
  return routes.some(
    (route) => !isHeld(route) && [...route.backends, ...(route.local?.backends ?? [])].some(({ ip }) => ip === podIP),
  );
}

/** Whether a handover makes all of the route's new clients wait. It doesn't cover UDP, ranges, node ports or external IPs. */
const isHeld = ({ handover, protocol, lastPort, nodePort, externalAddresses = [] }: Route): boolean =>
  handover !== undefined &&
  protocol === 'TCP' &&
  lastPort === undefined &&
  nodePort === 0 &&
  !externalAddresses.some(({ isExternalIP }) => isExternalIP);
